"""What a caller asks of a node, and the part that answers it.

Rule: a command that cannot be carried out is answered with its error and changes nothing; what is
the disk's fault or our own stops the node.
"""

from __future__ import annotations

from p2pmed.errors import InvariantError, P2pmedError, StorageError
from p2pmed.replica import events
from p2pmed.replica.county_sync.questions.question_carrier import Questions
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.admission import LogAdmission
from p2pmed.replica.logs.backfill import Backfill
from p2pmed.replica.maintenance.pruner import Pruning
from p2pmed.replica.maintenance.scrubber import Scrubbing
from p2pmed.replica.maintenance.state_import import StateImport
from p2pmed.replica.membership.bootstrap import Bootstrap
from p2pmed.replica.membership.mesh_founding import Accept
from p2pmed.replica.network.attachments import AttachmentDriver
from p2pmed.replica.network.gossip import GossipDriver
from p2pmed.replica.ordering.ledgers import Ledgers
from p2pmed.replica.ordering.rule_outlines import RuleOutlines


class Commands:
    """Knows which part carries out each command."""

    def __init__(
        self,
        *,
        admission: LogAdmission,
        ledgers: Ledgers,
        bootstrap: Bootstrap,
        rule_outlines: RuleOutlines,
        gossip_driver: GossipDriver,
        attachment_driver: AttachmentDriver,
        questions: Questions,
        backfill: Backfill,
        state_import: StateImport,
        pruning: Pruning,
        scrubbing: Scrubbing,
    ) -> None:
        self._admission, self._ledgers, self._bootstrap = admission, ledgers, bootstrap
        self._rule_outlines, self._questions = rule_outlines, questions
        self._gossip_driver, self._attachment_driver = gossip_driver, attachment_driver
        self._backfill, self._state_import = backfill, state_import
        self._pruning, self._scrubbing = pruning, scrubbing

    def carry_out(self, effects: StepEffects, command: events.NodeEvent) -> None:
        """Give ``command`` to its part. Raises ``StorageError`` or ``InvariantError`` only."""
        try:
            match command:
                case events.Submit():
                    self._admission.submit(effects, command)
                case events.Submits(each):
                    self._admission.submit_all(effects, each)
                case events.FoundMesh(request, propose) if propose.successor and self._restarts():
                    assert self._ledgers.home is not None
                    self._ledgers.restart.restart(effects, self._ledgers.home)
                    _reply_when_durable(effects, request)
                case events.FoundMesh(request, propose):
                    self._bootstrap.decide(effects, request, propose)
                case events.AcceptOffer(request, proposer):
                    self._bootstrap.decide(effects, request, Accept(proposer))
                case events.FollowLedger(request, ledger, with_predecessors=True):
                    self._ledgers.follow_line(effects, ledger)
                    _reply_when_durable(effects, request)
                case events.FollowLedger(request, ledger, rewind):
                    self._ledgers.follow(effects, request, ledger, rewind=rewind)
                case events.MoveToLedger(request, ledger):
                    self._ledgers.migration.begin(effects, ledger)
                    _reply_when_durable(effects, request)
                case events.ConfirmClock(request):
                    self._gossip_driver.confirm(self._ledgers.time.machine_ms)
                    self._ledgers.time.note_confirmed()
                    self._ledgers.time.save(effects)
                    self._ledgers.credential_renewal.soon(effects)
                    _reply_when_durable(effects, request)
                case events.ImportEntries(request, entries):
                    self._state_import.touch(effects)
                    self._backfill.take(effects, entries)
                    self._admission.offer(effects, None, entries, request)
                case events.ImportChain():
                    self._state_import.touch(effects)
                    self._scrubbing.take_blocks(effects, command.ledger, command.blocks)
                    self._ledgers.import_chain(effects, command)
                case events.ImportState():
                    self._state_import.take(effects, command)
                case events.SendQuestion(request, thing):
                    self._questions.ask(effects, thing)
                    _reply_when_durable(effects, request)
                case events.RequestRules(ledger):
                    self._rule_outlines.request_from_validators(effects, ledger)
                case events.RunDriveStep(request, take):
                    take(effects)
                    _reply_when_durable(effects, request)
                case events.ResumeVoting(request):
                    self._ledgers.resume_voting(effects, request)
                case events.Prune():
                    self._pruning.begin(effects, command)
                case events.ReadBarrier() | events.Leave():
                    self._ledgers.request_from_home(effects, command)
                case events.AboutFiles(event):
                    self._attachment_driver.run(effects, event)
        except StorageError, InvariantError:
            raise
        except P2pmedError as error:
            effects.effects.append(events.Reply(getattr(command, "request", 0), error=error))

    def _restarts(self) -> bool:
        """Whether a restored only validator has lost its rules, and so cannot restart by itself."""
        home = self._ledgers.home
        is_restored = home is not None and home.muted and len(home.epoch.validators) == 1
        return is_restored and self._rule_outlines.may_leave


def _reply_when_durable(effects: StepEffects, request: int) -> None:
    effects.when_durable(lambda later: later.effects.append(events.Reply(request)))
