// What a proof (spec/proof.md) and a case (spec/case.md) claim, checked.

const BODIES = {
  "case.open": "reviewers reason surgery records counts qualifications",
  "dispute.answer": "dispute sealed",
  "patient.register": "catchment patientKey wraps sealed told holding",
  "qual.issue": "holder role scope facility from until",
  "qual.notice": "qualification holder until reason author incarnation seq written place supervises",
  "qual.revoke": "qualification reason",
  "qual.suspend": "qualification until reason",
  "record.add": "sealed",
  "record.amend": "supersedes reason sealed",
  "record.dispute": "record sealed under proof",
  "record.reseal": "record sealed",
  "record.retract": "record reason",
  "result.return": "referral sealed",
  "surgery.checklist": "surgery number phase answers occurred signers",
  "surgery.close": "surgery number occurred outcome counts signers",
  "surgery.event": "surgery number step occurred",
  "surgery.note": "surgery number occurred media sealed",
  "surgery.plan": "planned team sealed",
};
const SIGNED_FOR = {
  "surgery.checklist": ["surgery", "phase", "answers", "occurred"],
  "surgery.close": ["surgery", "occurred", "outcome", "counts"],
};

/** An entry's body by its fields, as far as this page knows its type. */
function bodyOf(entry) {
  const names = Object.hasOwn(BODIES, entry.kind) ? BODIES[entry.kind].split(" ") : [];
  const body = Object.fromEntries(names.map((name, at) => [name, entry.body[at]]));
  return body.sealed ? { ...body, sealed: fields(body.sealed, "suite key nonce commitment data parts") } : body;
}

function reveal(entry, salt, resource) {
  const commitment = hash(joined([salt, resource]), "p2pmed record");
  must(salt.length === 32 && same(bodyOf(entry).sealed.commitment, commitment), "content that its entry does not commit to");
  entry.content = new TextDecoder().decode(resource);
}

async function ordered(part, network) {
  const { founding, handovers, block, placed, entry, chain } = fields(part, "founding handovers block placed entry chain");
  const ledger = await Ledger.of(founding, network);
  for (const each of handovers) await ledger.handOver(each);
  return placedIn(await network.entry(entry, chain), await ledger.final(block), placed);
}

/** Another place's entry, in the block of the take that names it: spec/proof.md, section 5. */
function takenBy(take, entry) {
  const isTake = take.kind === "entry.take" && take.verdict === "applied";
  must(isTake && take.body[0].some(([id]) => same(id, entry.id)), "a copy that the block does not take");
  return { ...entry, block: take.block, verdict: "carried" };
}

async function checkProof(array, network) {
  const isCopy = array.length === 7;
  const file = fields(array, "format manifest record anchored opened" + (isCopy ? " entry chain" : ""));
  const placed = await ordered(file.record, network);
  const record = isCopy ? takenBy(placed, await network.entry(file.entry, file.chain)) : placed;
  if (file.opened !== null) reveal(record, ...Object.values(fields(file.opened, "salt resource")));
  if (file.anchored === null) return { entries: [record] };
  const { headers, part } = fields(file.anchored, "headers part");
  const anchor = await ordered(part, network);
  const isCounty = (each) => each.roles.includes("county") || each.roles.includes("hospital");
  must(anchor.kind === "county.anchor" && anchor.verdict === "applied", "an anchor that is none");
  must([anchor.author, ...anchor.block.ledger.founders].every(isCounty), "an anchor that is no county's");
  const { ledger, start, height, head, refused } = fields(anchor.body, "ledger start height head refused");
  const top = climbed(record.block.raw, headers);
  const covers = same([ledger, height, head], [record.block.ledger.id, top.height, top.digest]);
  must(covers && start < record.block.header.height, "an anchor of another block");
  record.county = { ledger: anchor.block.ledger.name, refusal: refused.find(([id]) => same(id, record.id))?.[1] };
  return { entries: [record] };
}

async function blocksOf(part, network) {
  const { founding, handovers, blocks } = fields(part, "founding handovers blocks");
  const [ledger, waiting, found] = [await Ledger.of(founding, network), [...handovers], []];
  for (const block of blocks) {
    while (waiting.length && ledger.number < block[0][2]) await ledger.handOver(waiting.shift());
    found.push(await ledger.final(block));
  }
  must(!waiting.length, "a change of seats that belongs to nothing");
  return found;
}

async function checkCase(array, network) {
  const file = fields(array, "format manifest opening ledgers chains entries logs opened");
  const [blocks, entries] = [await Promise.all(file.ledgers.map((each) => blocksOf(each, network))), []];
  for (const each of file.entries) {
    const { raw, chain, place } = fields(each, "raw chain place");
    const entry = await network.entry(raw, file.chains[chain]);
    const at = place === null ? null : fields(place, "ledger block placed");
    entries.push(at ? placedIn(entry, blocks[at.ledger][at.block], at.placed) : entry);
    await checkPeople(entries.at(-1), network);
  }
  must(entries.every((each, at) => !at || entries[at - 1].hlc <= each.hlc), "entries out of their order");
  for (const [at, salt, resource] of file.opened) reveal(entries[at], salt, resource);
  const opening = entries[file.opening];
  must(opening.kind === "case.open", "an opening that is none");
  const { surgery } = bodyOf(opening);
  const ofSurgery = entries.filter((each) => each.kind.startsWith("surgery.") && same(bodyOf(each).surgery ?? each.id, surgery));
  checkComplete(entries, opening, ofSurgery);
  checkLogs(entries, ofSurgery, file.logs);
  return { entries, opening };
}

/** The signatures of the team: spec/care.md, section 8. In a refused entry they may be what failed. */
async function checkPeople(entry, network) {
  if (!Object.hasOwn(SIGNED_FOR, entry.kind) || (entry.verdict ?? "applied") !== "applied") return;
  const body = bodyOf(entry);
  for (const [role, word] of body.signers) {
    const said = [entry.kind, ...SIGNED_FOR[entry.kind].map((name) => body[name]), role];
    await countersigned(word, network.id, entry.kind, hash(encode(said), "surgery"));
  }
  entry.people = body.signers;
}

const SEQUELS = ["record.add", "record.amend", "record.retract", "record.dispute", "dispute.answer", "result.return"];

/** The ids of the entries that name the operation, or one that does: spec/case.md, section 4. */
function sequelsOf(surgery, entries) {
  const found = surgery.length ? [surgery] : [];
  for (const known of found) {
    for (const each of entries.filter((one) => SEQUELS.includes(one.kind) && !found.includes(one.id))) {
      const { supersedes, record, dispute } = bodyOf(each);
      const named = each.kind === "result.return" ? each.refs : [supersedes ?? record ?? dispute];
      if (named.some((id) => id && same(id, known)) || each.content?.includes(hex(known))) found.push(each.id);
    }
  }
  return found.slice(1);
}

function checkComplete(entries, opening, ofSurgery) {
  const { surgery, records, qualifications, counts } = bodyOf(opening);
  const parts = entries.flatMap((each) => bodyOf(each).sealed?.parts ?? []);
  const named = new Set([...records, ...qualifications, ...parts, ...sequelsOf(surgery, entries), ...[opening, ...ofSurgery].map((each) => each.id)].map(hex));
  const isHers = (each) => each.kind.startsWith("qual.") || same(each.subject, opening.subject);
  must(entries.every((each) => named.has(hex(each.id)) && isHers(each)), "an entry that does not belong to the case");
  must(distinct(entries.map((each) => each.id)) && entries.length === named.size, "an entry was left out");
  const numbered = ofSurgery.map((each) => [each.author.subject, bodyOf(each).number ?? 1]);
  const here = new Set(numbered.map(([device, number]) => hex(device) + number));
  for (const [device, last] of [...counts, ...ofSurgery.flatMap((each) => bodyOf(each).counts ?? []), ...numbered]) {
    for (let number = 1; number <= last; number++) must(here.has(hex(device) + number), "an entry of the operation was left out");
  }
}

/** Each place of a device's log between its first and last entry about the operation is shown. */
function checkLogs(entries, ofSurgery, logs) {
  const logOf = (each) => hex(each.author.subject) + hex(each.incarnation);
  const names = logs.map(([author, incarnation]) => hex(author) + hex(incarnation));
  must(same(names, [...new Set(ofSurgery.map(logOf))].sort()), "logs that are not those of the operation");
  logs.forEach(([, , skipped], at) => {
    const places = ofSurgery.filter((each) => logOf(each) === names[at]).map((each) => each.seq);
    const [first, last] = [Math.min(...places), Math.max(...places)];
    const shown = entries.filter((each) => logOf(each) === names[at] && each.seq >= first && each.seq <= last);
    const all = [...shown, ...skipped.map(([seq, id]) => ({ seq, id }))].sort((one, other) => one.seq - other.seq);
    must(all.length === last - first + 1 && all.every((each, i) => each.seq === first + i), "a gap in a device's log");
    must(all.every((each, i) => !i || !each.prev || same(each.prev, all[i - 1].id)), "a log that does not hang together");
  });
}

/** What the bytes of a proof or an opened case prove. Throws if any part does not hold. */
async function check(raw) {
  let [file, retirements] = [decode(raw), []];
  if (file[0] === "p2pmed/1 retired roots") {
    const { statements, content } = fields(file, "format statements content");
    [file, retirements] = [decode(content), statements];
  }
  must(["p2pmed/1 proof", "p2pmed/1 case"].includes(file[0]), "this is no proof and no opened case");
  const network = await Network.of(file[1], retirements);
  return { network, ...(await (file[0] === "p2pmed/1 case" ? checkCase : checkProof)(file, network)) };
}
