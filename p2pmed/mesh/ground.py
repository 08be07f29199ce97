"""What a file for strangers stands on: the network's manifest, and the roots that still count.

Rule: the writer of such a file must have a credential that counts now; a ledger must have enough
founders who do. More of them than the faulty ones it provides for may be one thief with a stolen
root, who founds a ledger of his own devices and has it say whatever he likes.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from p2pmed.errors import CredentialError
from p2pmed.identity.credentials import Credential, check_chain
from p2pmed.identity.manifest import open_manifest
from p2pmed.identity.retired_roots import Roots
from p2pmed.identity.roots import SignedRootStatement
from p2pmed.ledger.genesis import FoundingProof
from p2pmed.ledger.light import LightChain
from p2pmed.quorum.certificate import VerifySignature


class Ground:
    """Judges chains and foundings by ``manifest``, as its authority signed it.

    ``network`` is the id known from elsewhere, ``told`` and ``known`` are retirements (``Roots``).
    Raises ``DecodeError`` or ``CredentialError`` if these do not belong together.
    """

    def __init__(
        self,
        manifest: bytes,
        *,
        network: bytes | None,
        told: Iterable[SignedRootStatement],
        known: Iterable[SignedRootStatement],
        verify: VerifySignature,
    ) -> None:
        self.manifest, self.network = open_manifest(manifest)
        if network is not None and self.network != network:
            raise CredentialError("the file is of another network than the one that was named")
        self.verify = verify
        self.roots = Roots(self.manifest, self.network, told=told, known=known, verify=verify)

    def holder(self, chain: Sequence[bytes]) -> Credential:
        """Whom ``chain`` speaks of, whether or not its root was retired. ``CredentialError``."""
        return check_chain(
            chain,
            manifest=self.manifest,
            network_id=self.network,
            at_ms=None,
            verify=self.verify,
        )

    def author(self, chain: Sequence[bytes]) -> Credential:
        """Whom ``chain`` speaks of. Raises ``CredentialError`` if it ended with its root, too."""
        found = self.holder(chain)
        if self.roots.ends(chain):
            raise CredentialError(
                "an author's credential ended with a root key that was retired",
                hint="if it was enrolled again, ask for a new file",
            )
        return found

    def follow(self, founding: FoundingProof) -> LightChain:
        """The ledger from its genesis on. Raises ``CredentialError``."""
        chain = LightChain.founded(
            founding,
            network=self.network,
            open_chain=lambda shown: self.holder(shown).subject,
            verify=self.verify,
        )
        if sum(map(self.roots.ends, founding.chains)) > chain.epoch.liars:
            raise CredentialError("a ledger whose founders ended with a root key that was retired")
        return chain

    def limit(self) -> str:
        """What nobody should read into a file as to its roots."""
        count = len(self.roots.retired)
        return (
            "that no root key was retired since, or unknown to who wrote this: it was judged by "
            f"{count or 'no'} retirement{'' if count == 1 else 's'}"
        )
