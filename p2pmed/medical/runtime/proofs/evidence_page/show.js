// The page: nothing is shown of evidence that does not hold, and people's text stays text.

const PHASES = ["", "sign-in", "time-out", "sign-out"];
const TEAM = ["", "surgeon", "anaesthetist", "nurse"];
const ANSWERS = ["NO", "yes", "not applicable"];
const NO_REFUSALS = {
  applied: "applied",
  carried: "none: it was written for another ledger, whose verdict is not in this file",
};
const FILE = /"p2pmed:file:[\w-]{80,860}"/; // the link to an attachment
const utc = (ms) =>
  ms < Date.UTC(9999) ? new Date(ms).toISOString().slice(0, 19).replace("T", " ") + " UTC" : "after the year 9998";

/** Text with the characters that would reorder it spelt out, such as <U+202E>. */
const visible = (text) =>
  text.replace(/\p{Bidi_Control}/gu, (each) => `<U+${each.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}>`);

function element(name, ...children) {
  const made = document.createElement(name);
  made.append(...children.map((each) => (typeof each === "string" ? visible(each) : each)));
  return made;
}

const spaced = (name) => name.replace(/([a-z])([A-Z])/g, (_, last, next) => `${last} ${next.toLowerCase()}`).replace(/_/g, " ");

/** Named values as indented lines. An item of a list repeats the list's name. */
function outline(name, value, indent = "") {
  if (Array.isArray(value)) return value.flatMap((each) => outline(name, each, indent));
  if (typeof value === "string" && value.includes("\n")) {
    // The first line is indented as the others, so that a table keeps its heads above its columns.
    return [`${indent}${spaced(name)}:`, ...value.split("\n").map((line) => `${indent}    ${line}`)];
  }
  if (value === null || typeof value !== "object") return [`${indent}${spaced(name)}: ${String(value)}`];
  return [`${indent}${spaced(name)}:`, ...linesOf(value, indent + "  ")];
}

const linesOf = (object, indent) => Object.entries(object).flatMap(([name, value]) => outline(name, value, indent));

/** A FHIR resource for somebody who does not read JSON. No member is left out: "not-done" or "refuted" turns its sense. */
function wordsIn(content) {
  const hasOnly = (value, names) => Object.keys(value).every((each) => names.split(" ").includes(each));
  const shortened = (name, value) => {
    if (name === "data" && value?.length > 80) return "a file, in the content below";
    if (typeof value === "string" && FILE.test(`"${value}"`)) return "a file that is not in this page";
    if (value === null || typeof value !== "object" || Array.isArray(value)) return value;
    const unit = value.unit ?? value.code;
    if (value.value && unit && hasOnly(value, "value comparator unit system code")) return `${value.comparator ?? ""}${value.value} ${unit}`;
    const codings = value.coding ?? [];
    if (!hasOnly(value, "coding text") || typeof (value.text ?? "") !== "string") return value;
    return [...new Set([value.text, ...codings.map((each) => each.display ?? each.code)].filter(Boolean))].join("; ");
  };
  try {
    // Numbers stay as they were written: 0.50 is not 0.5.
    const quoted = content.replace(/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g, (each) => (each[0] === '"' ? each : `"${each}"`));
    const resource = JSON.parse(quoted, shortened);
    return resource.resourceType ? linesOf(resource).join("\n") : String(JSON.parse(content).text ?? ""); // a note with media
  } catch {
    return ""; // a note in plain text
  }
}

/** A part of a body with the names and units that its `shape` gives it: see shapes.py. */
function named(value, shape) {
  if (value instanceof Uint8Array) return value.length > 32 ? `${value.length} bytes, not shown here` : hex(value) || [];
  if (value instanceof Map) return named([...value]);
  if (Array.isArray(value)) {
    if (shape?.each !== undefined) return value.map((each) => named(each, shape.each));
    return Object.fromEntries(value.map((each, at) => [shape?.fields?.[at]?.[0] ?? `field ${at + 1}`, named(each, shape?.fields?.[at]?.[1])]));
  }
  if (value === null || value === "") return [];
  if (shape === "day" && value) return utc(Number(value) * 86400000).replace(" 00:00:00 UTC", "");
  if (shape === "time" && value) return utc(Number(value));
  if (shape === "money") return `${value} in the currency's smallest unit`;
  return shape?.names?.[value] ?? value;
}

/** What an entry says in clear, where this page has no rows of its own for its type. */
function clearIn(entry) {
  if (Object.hasOwn(BODIES, entry.kind)) return "";
  return linesOf(named(entry.body, SHAPES[`${entry.kind} ${entry.kindVersion}`])).join("\n");
}

/** Text that is laid out with blanks or tabs gets letters of one width. */
function definition(value) {
  const made = element("dd", value);
  if (/\S( {2}|\t)/.test(made.textContent)) made.className = "columns";
  return made;
}

function described(entry) {
  const [body, { author, block, county }] = [bodyOf(entry), entry];
  const isValid = block && author.from <= block.summary.time && block.summary.time < author.until;
  const rows = {
    "Says": entry.content && wordsIn(entry.content),
    "Attached files": FILE.test(entry.content ?? "") && "NOT in this page, and not checked: the signature shown here covers the record that names them",
    "States": clearIn(entry),
    "Takes back": body.record && entry.kind === "record.retract" && hex(body.record),
    "Disputes": entry.kind === "record.dispute" && hex(body.record),
    "Answers the dispute": body.dispute && hex(body.dispute),
    "Takes the place of": body.supersedes && hex(body.supersedes),
    "Step": body.step ?? PHASES[body.phase],
    "Answers, in the checklist's order": body.answers && Array.from(body.answers, (each) => ANSWERS[each]).join(", "),
    "Outcome": body.outcome,
    "Reason": body.reason,
    "Qualification": body.holder && `person ${fingerprint(body.holder)}: ${body.role}, ${body.scope.join(", ")}, until ${utc(body.until)}`,
    "Happened, says its author": body.occurred && utc(body.occurred),
    "Signed by the device": `${author.name} (${author.roles.join(", ")}; ${author.place || "everywhere"}), ${fingerprint(author.subject)}`,
    "Signed by people": entry.people?.map(([role, [key]]) => `${TEAM[role]} ${fingerprint(key)}`).join("\n"),
    "Written, by that device's clock": utc(entry.wall),
    "Ordered": block
      ? `not before ${utc(block.summary.time)}, in block ${block.header.height} of the ledger ${block.ledger.name}, by ${block.votes} of ${block.seats} seats`
      : "by no ledger yet",
    "The ledger's verdict": entry.verdict && (Object.hasOwn(NO_REFUSALS, entry.verdict) ? NO_REFUSALS[entry.verdict] : `REFUSED: ${entry.verdict}`),
    "The device's credential then": block && (isValid ? "valid" : "NOT VALID"),
    "The county": county && (county.refusal ? `REFUSED it: ${county.refusal}` : `has received it, in the ledger ${county.ledger}`),
    "Patient's pseudonym": hex(entry.subject),
    "Transaction": hex(entry.id),
    "Content, as it was recorded": entry.content ?? (body.sealed && "sealed, and not shown here"),
  };
  const told = Object.entries(rows).filter(([, value]) => value);
  const list = element("dl", ...told.flatMap(([name, value]) => [element("dt", name), definition(value)]));
  return element("section", element("h2", entry.kind), list);
}

function comparing(network) {
  const [typed, answer] = [element("input"), element("p")];
  answer.setAttribute("role", "status");
  typed.addEventListener("input", () => {
    const [own, other] = [hex(network.id), typed.value.replace(/[\s-]/g, "").toLowerCase()];
    answer.textContent = own === other ? "It is the same." : own.startsWith(other) ? "" : "IT DIFFERS: this is another network.";
  });
  return [
    element("h2", `The authority's fingerprint of the network ${network.name}`),
    element("p", element("code", hex(network.id).match(/.{8}/g).join(" "))),
    element("label", "Anybody can found a network. Ask the authority for its network's id by another way, and type or paste it:", typed),
    answer,
  ];
}

function limits({ network, opening, entries }) {
  const told = [
    "That this page's own script is honest. Where its sender may lie, check the same file with p2pmed, or choose it below in a page that you trust.",
    "That what was recorded is true: a signature says who wrote it, not that it happened.",
    "That the devices and keys were in their owners' hands, and that enough of the ledger's seats were honest.",
    "That nothing later amended, withdrew or contradicted it.",
    entries[0].county && "That the county applied it: an anchor names refusals only of what is spent once, such as a dispensing or a claim.",
    `That no root key was retired since: the file tells of ${network.retired.length} retirements.`,
    opening && "That the people were qualified, and which steps are missing or late: p2pmed case verify tells that.",
  ];
  return [element("h2", "Not proven"), element("ul", ...told.filter(Boolean).map((each) => element("li", each)))];
}

function choosing() {
  const chosen = Object.assign(element("input"), { type: "file" });
  chosen.addEventListener("change", async () => {
    const [file] = chosen.files;
    const held = async () => /<script type="text\/plain" id="evidence">([^<]*)/.exec(await file.text())[1];
    const bytes = async () => new Uint8Array(await file.arrayBuffer());
    await show(/\.html?$/i.test(file.name) ? async () => unspelt(await held()) : bytes, file.name);
  });
  return element("p", element("label", "Check another page, proof or opened case with this script:", chosen));
}

function unspelt(base64) {
  const text = atob(base64);
  must(btoa(text) === base64.replace(/\s/g, ""), "a letter that was changed");
  return Uint8Array.from(text, (each) => each.charCodeAt(0));
}

async function show(read, name = "This file") {
  const main = document.querySelector("main");
  const say = (text, ...more) => main.replaceChildren(element("h1", text), ...more);
  say("Checking…");
  try {
    await importKey(Uint8Array.of(0x58, ...Array(31).fill(0x66))); // the curve's base point
  } catch {
    return say("NOT CHECKED. This browser cannot check Ed25519 signatures: use a newer one, or p2pmed.");
  }
  try {
    const found = await check(await read());
    const parts = [...comparing(found.network), ...found.entries.map(described), ...limits(found), choosing()];
    say(`${name}: all signatures hold. Now compare the fingerprint.`, ...parts);
    main.firstChild.className = "holds";
  } catch (error) {
    const fault = error instanceof Refusal ? error.message : "a part that cannot be read";
    say(`${name} DOES NOT HOLD: it was changed or damaged.`, element("p", `Found: ${fault}.`), choosing());
  }
}

show(() => unspelt(document.getElementById("evidence").textContent));
