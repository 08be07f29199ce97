// From a network's manifest to its devices, and to the blocks that a ledger made final.

const CREDENTIAL = "version network subject box name roles place delegate from until serial issuer";
const HEADER = "version ledger epoch view height parent parentView proposer content";
const SUMMARY = "version clock time tips entries count verdicts state nextEpoch";
const ENVELOPE = "version incarnation seq prev ledger hlc wall clock kind kindVersion actor subject refs body";
const ENCLOSED = ("access.decline cashier.settle credential.lost entry.cite entry.take entry.want " +
  "facility.expel log.witness price.mistake stock.shop").split(" ");
const distinct = (values) => new Set(values.map(hex)).size === values.length;
const among = (values, value) => values.some((each) => same(each, value));

/** The type and body that an entry encloses, if any: spec/transaction.md, clause 2.5. */
function enclosedIn({ kind, kindVersion, body }) {
  const isEnclosure = kind === "attachment.drop" && kindVersion === 1 && ENCLOSED.includes(body[0]);
  return isEnclosure ? { kind: body[0], body: body.slice(1) } : {};
}

/** The manifest, and the root keys that still count: spec/identity.md, sections 2, 3, 10 and 11. */
class Network {
  static async of(manifest, retirements) {
    const { signer, payload } = await message(manifest, "manifest", new Uint8Array());
    const { name, roots } = fields(decode(payload), "version name roots created nonce");
    must(same(signer, roots[0]), "a manifest that its first root key did not sign");
    const network = Object.assign(new Network(), { id: hash(manifest), name, roots, voters: roots, retired: [] });
    for (const each of retirements) await network.retire(fields(each, "says words"));
    return network;
  }

  async retire({ says, words }) {
    const said = fields(says, "network number key kept successor");
    const signers = words.map(([signer]) => signer);
    const needed = Math.max(2, (this.voters.length >> 1) + 1);
    must(same([said.network, said.number], [this.id, this.retired.length]), "a retirement out of its turn");
    must([said.key, ...signers].every((key) => among(this.voters, key)), "a retirement by keys that are no roots");
    must(distinct(signers) && signers.length >= needed, "a retirement that too few root keys signed");
    for (const word of words) await countersigned(word, this.id, "roots.retire", hash(encode(says), "roots.retire"));
    this.voters = this.voters.filter((key) => !same(key, said.key));
    if (said.successor.length) {
      const heir = await this.credential(said.successor);
      must(among(this.voters, heir.issuer), "a successor that no root key named");
      this.voters.push(heir.subject);
    }
    this.retired.push(said);
  }

  async credential(raw) {
    const { signer, payload } = await message(raw, "credential", this.id);
    const found = fields(decode(payload), CREDENTIAL);
    must(same([found.version, found.network, found.issuer], [1, this.id, signer]), "a credential of another issuer");
    return found;
  }

  /** Whom a chain of credentials speaks of, and whether it `ended` with a retired root key. */
  async holder(chain) {
    must(chain.length >= 1 && chain.length <= 3, "a device without credentials");
    const links = await Promise.all(chain.map((raw) => this.credential(raw)));
    must(among(this.roots, links[0].issuer), "credentials that the authority did not issue");
    links.slice(1).forEach((link, at) => {
      const above = links[at];
      const isInside = ["", link.place].includes(above.place) || link.place.startsWith(above.place + "/");
      const mayGive = [...link.roles, ...link.delegate].every((role) => above.delegate.includes(role));
      const isInTime = above.from <= link.from && link.until <= above.until;
      must(same(link.issuer, above.subject) && isInside && mayGive && isInTime, "a credential that its issuer may not give");
    });
    const isHeir = this.retired.some((each) => same(each.successor, chain[0]));
    const ends = (each) => same(each.key, links[0].issuer) && !among(each.kept, hash(chain[0]));
    return { ...links.at(-1), ended: !isHeir && this.retired.some(ends) };
  }

  /** A transaction that the holder of `chain` signed. */
  async entry(raw, chain) {
    const { signer, payload, loose, id } = await message(raw, "transaction", this.id);
    const [envelope, author] = [decode(payload), await this.holder(chain)];
    const entry = fields(envelope, loose ? ENVELOPE + " mark" : ENVELOPE);
    const isErased = loose && same(loose, new Uint8Array(32));
    must(!loose || isErased || same(entry.mark, hash(loose, "p2pmed loose").subarray(0, 16)), "an entry with a wrong key");
    must(same(author.subject, signer), "an entry with another device's credentials");
    must(!author.ended, "an author whose credential ended with a retired root key");
    return { ...entry, ...enclosedIn(entry), id, author };
  }
}

/** A ledger, followed from its founders through each change of seats: spec/proof.md, sections 1 to 3. */
class Ledger {
  static async of(founding, network) {
    const { genesis, signatures, chains } = fields(founding, "genesis signatures chains");
    const [version, owner, name, engine, liars, seats] = genesis;
    const id = hash(encode(genesis), "genesis");
    must(same([version, owner], [1, network.id]) && (engine === "bft" || !liars), "a ledger of another network");
    must(signatures.length === seats.length && chains.length === seats.length, "a founder who did not sign");
    const founders = await Promise.all(chains.map((chain) => network.holder(chain)));
    for (const [at, [device]] of seats.entries()) {
      const { signer, payload } = await message(signatures[at], "genesis", network.id);
      must(same([signer, payload, founders[at].subject], [device, id, device]), "a founder who did not sign");
    }
    must(founders.filter((each) => each.ended).length <= liars, "founders who ended with a retired root key");
    const ledger = Object.assign(new Ledger(), { id, name, founders });
    ledger.begin([id, 0, liars, seats], 0, id);
    return ledger;
  }

  begin(epoch, height, digest) {
    const { ledger, number, liars, seats } = fields(epoch, "ledger number liars seats");
    const isSound = [0, 1].every((column) => distinct(seats.map((seat) => seat[column])));
    must(isSound && same(ledger, this.id) && liars >= 0 && 3 * liars < seats.length && seats.length <= 20, "seats that cannot be");
    Object.assign(this, { number, liars, seats, height, digest });
  }

  async handOver(handover) {
    const { seal, following } = fields(handover, "seal following");
    const { header, summary, digest } = await this.final(seal);
    const isNamed = same(summary.nextEpoch, hash(encode(following), "epoch"));
    must(isNamed && summary.count > 0 && following[1] === this.number + 1, "seats that no block named");
    this.begin(following, header.height, digest);
  }

  /** A block that enough of the present seats certified. */
  async final(light) {
    const block = fields(light, "header summary above certificate");
    const [header, summary] = [fields(block.header, HEADER), fields(block.summary, SUMMARY)];
    const isOurs = (each) => same(each.slice(0, 3), [1, this.id, this.number]);
    must([block.header, ...block.above].every(isOurs) && header.height > this.height, "a block of other seats");
    must(header.height > this.height + 1 || same(header.parent, this.digest), "a block with another parent");
    must(same(header.content, hash(encode(block.summary))), "a block that is not what its header says");
    const top = climbed(block.header, block.above);
    const { signers, votes } = fields(block.certificate, "ledger epoch kind view digest signers votes");
    const vote = [this.id, this.number, 3, top.view, top.digest];
    const voters = this.seats.filter((_, seat) => (signers >> seat) & 1);
    must(same(block.certificate.slice(0, 5), vote) && signers < 2 ** this.seats.length, "a certificate of another block");
    must(voters.length === votes.length && votes.length > (this.seats.length + this.liars) >> 1, "too few votes");
    for (const [at, [, key]] of voters.entries()) await signed(key, votes[at], ["p2pmed/1", "vote", ...vote]);
    const [digest, seats] = [hash(encode(block.header)), this.seats.length];
    return { ledger: this, raw: block.header, header, summary, digest, votes: votes.length, seats };
  }
}

/** The last of some headers, each of which is the child of the one before. */
function climbed(first, above) {
  const read = (header) => ({ ...fields(header, HEADER), digest: hash(encode(header)) });
  return above.map(read).reduce((below, next) => {
    must(same([next.parent, next.height], [below.digest, below.height + 1]), "blocks that do not hang together");
    return next;
  }, read(first));
}

/** The root of a Merkle tree, by a leaf and its path: RFC 9162, section 2.1.3.2. */
function rootOf(leaf, index, count, path) {
  must(Number.isInteger(index) && index >= 0 && index < count, "a place outside its block");
  let node = hash(joined([[0], leaf]));
  const rest = [...path];
  for (let width = count; width > 1; width = (width + 1) >> 1, index >>= 1) {
    if ((index ^ 1) < width) {
      const sibling = rest.shift();
      must(sibling?.length === 32, "a path that is too short");
      node = hash(joined(index & 1 ? [[1], sibling, node] : [[1], node, sibling]));
    }
  }
  must(!rest.length, "a path that is too long");
  return node;
}

/** An entry with the block that ordered it, and its verdict. */
function placedIn(entry, block, placed) {
  const { index, path, verdict, other, verdictPath } = fields(placed, "index path verdict other verdictPath");
  const { count, entries, verdicts } = block.summary;
  const leaf = joined([entry.id, other.length ? other : new Uint8Array(32), utf8(verdict)]);
  must(other instanceof Uint8Array && [0, 32].includes(other.length), "a part of the wrong shape");
  must(same(rootOf(entry.id, index, count, path), entries), "an entry that is not in its block");
  must(same(rootOf(leaf, index, count, verdictPath), verdicts), "a verdict that is not the block's");
  return { ...entry, block, verdict };
}
