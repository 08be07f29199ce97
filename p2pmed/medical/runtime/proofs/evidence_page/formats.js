// Bytes, CBOR, BLAKE2b and Ed25519. Browsers have the last and neither of the others.
"use strict";

class Refusal extends Error {}

function must(holds, fault) {
  if (!holds) throw new Refusal(fault);
}

const utf8 = (text) => new TextEncoder().encode(text);
const hex = (bytes) => Array.from(bytes, (each) => each.toString(16).padStart(2, "0")).join("");
const same = (one, other) => hex(encode(one)) === hex(encode(other));

function joined(parts) {
  const whole = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  parts.reduce((at, part) => (whole.set(part, at), at + part.length), 0);
  return whole;
}

// --- deterministic CBOR: spec/cbor.md ---

function head(major, count) {
  const value = BigInt(count);
  if (value < 24n) return Uint8Array.of((major << 5) | Number(value));
  const power = [0, 1, 2, 3].find((each) => value < 1n << BigInt(8 << each));
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, value);
  return joined([Uint8Array.of((major << 5) | (24 + power)), bytes.subarray(8 - (1 << power))]);
}

function encode(value) {
  if (value === null) return Uint8Array.of(0xf6);
  if (typeof value === "boolean") return Uint8Array.of(value ? 0xf5 : 0xf4);
  if (typeof value === "string") return joined([head(3, utf8(value).length), utf8(value)]);
  if (value instanceof Uint8Array) return joined([head(2, value.length), value]);
  if (Array.isArray(value)) return joined([head(4, value.length), ...value.map(encode)]);
  if (value instanceof Map) return joined([head(5, value.size), ...[...value].flat().map(encode)]);
  return value < 0 ? head(1, -1n - BigInt(value)) : head(0, value);
}

function decode(raw) {
  let at = 0;
  const take = (count) => {
    must(count <= raw.length - at, "the file is cut off");
    return raw.subarray(at, (at += count));
  };
  const item = (depth) => {
    const [first] = take(1);
    const [major, short] = [first >> 5, first & 31];
    must(depth < 32 && short < 28 && major !== 6, "a value that is not allowed");
    const long = short < 24 ? short : BigInt("0x" + hex(take(1 << (short - 24))));
    const count = long <= Number.MAX_SAFE_INTEGER ? Number(long) : long;
    if (major === 0) return count;
    if (major === 1) return -1 - Number(count);
    if (major === 7) return short === 22 ? null : short === 21;
    must(count <= raw.length - at, "the file is cut off");
    if (major === 2) return take(count);
    if (major === 3) return new TextDecoder("utf-8", { ignoreBOM: true }).decode(take(count));
    const next = () => item(depth + 1);
    if (major === 4) return Array.from({ length: count }, next);
    return new Map(Array.from({ length: count }, () => [next(), next()]));
  };
  const value = item(0);
  const again = encode(value);
  must(again.length === raw.length && again.every((byte, i) => byte === raw[i]), "a value in a wrong spelling");
  return value;
}

/** An array as an object; `names` are its fields, separated by spaces. */
function fields(array, names) {
  const keys = names.split(" ");
  must(Array.isArray(array) && array.length === keys.length, "a part of the wrong shape");
  return Object.fromEntries(keys.map((key, at) => [key, array[at]]));
}

// --- BLAKE2b-256: RFC 7693 ---

const IV = BigUint64Array.of(
  0x6a09e667f3bcc908n, 0xbb67ae8584caa73bn, 0x3c6ef372fe94f82bn, 0xa54ff53a5f1d36f1n,
  0x510e527fade682d1n, 0x9b05688c2b3e6c1fn, 0x1f83d9abfb41bd6bn, 0x5be0cd19137e2179n,
);
const SIGMA = [
  "0123456789abcdef", "ea489fd61c02b753", "b8c052fdae367194", "7931dcbe265a40f8", "905724afe1bc683d",
  "2c6a0b834d75fe19", "c51fed4a0763928b", "db7ec13950f4862a", "6fe9b308c2d714a5", "a2847615fb9e3cd0",
].map((row) => Array.from(row, (digit) => parseInt(digit, 16)));
const MIXED = [
  [0, 4, 8, 12], [1, 5, 9, 13], [2, 6, 10, 14], [3, 7, 11, 15],
  [0, 5, 10, 15], [1, 6, 11, 12], [2, 7, 8, 13], [3, 4, 9, 14],
];
const TURNS = [[32n, 24n], [16n, 63n]];

function words(bytes, count) {
  const view = new DataView(joined([bytes, new Uint8Array(8 * count - bytes.length)]).buffer);
  return BigUint64Array.from({ length: count }, (_, at) => view.getBigUint64(8 * at, true));
}

function hash(data, purpose = "") {
  must(data instanceof Uint8Array, "a part of the wrong shape");
  const [state, v] = [IV.slice(), new BigUint64Array(16)];
  const turned = (word, bits) => (word >> bits) | (word << (64n - bits));
  state[0] ^= 0x01010020n;
  words(utf8(purpose), 2).forEach((word, at) => (state[6 + at] ^= word));
  for (let at = 0; at === 0 || at < data.length; at += 128) {
    const block = words(data.subarray(at, at + 128), 16);
    v.set(state);
    v.set(IV, 8);
    v[12] ^= BigInt(Math.min(at + 128, data.length));
    if (at + 128 >= data.length) v[14] = ~v[14];
    for (let round = 0; round < 12; round++) {
      for (let step = 0; step < 16; step++) {
        const [[a, b, c, d], [first, second]] = [MIXED[step >> 1], TURNS[step & 1]];
        v[a] += v[b] + block[SIGMA[round % 10][step]];
        v[d] = turned(v[d] ^ v[a], first);
        v[c] += v[d];
        v[b] = turned(v[b] ^ v[c], second);
      }
    }
    state.forEach((word, i) => (state[i] = word ^ v[i] ^ v[i + 8]));
  }
  const found = new DataView(new ArrayBuffer(32));
  for (let at = 0; at < 4; at++) found.setBigUint64(8 * at, state[at], true);
  return new Uint8Array(found.buffer);
}

/** What people compare of a key: spec/identity.md, clause 1.7. */
function fingerprint(key) {
  const digits = BigInt("0x" + hex(hash(key, "short-id").subarray(0, 10))).toString(32).padStart(16, "0");
  const letters = Array.from(digits, (each) => "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"[parseInt(each, 32)]);
  return letters.join("").match(/.{4}/g).join("-");
}

// --- signatures ---

const importKey = (key) => crypto.subtle.importKey("raw", key, "Ed25519", false, ["verify"]);

async function signed(key, signature, message) {
  const holds = await crypto.subtle.verify("Ed25519", await importKey(key), signature, encode(message));
  must(holds, "a signature that does not hold");
}

/** A COSE_Sign1 message whose signature holds: spec/transaction.md. */
async function message(raw, purpose, network) {
  const { guarded, open, payload, signature } = fields(decode(raw), "guarded open payload signature");
  const [signer, loose] = [guarded.subarray(-32), open.get(-65537)];
  must(same(guarded, encode(new Map([[1, -8], [4, signer]]))), "a message with a wrong header");
  must(open.size === (loose && purpose === "transaction" ? 1 : 0), "a message with a wrong header");
  const structure = ["Signature1", guarded, encode(["p2pmed/1", purpose, network]), payload];
  await signed(signer, signature, structure);
  return { signer, payload, loose, id: hash(encode(structure)) };
}

const countersigned = ([signer, signature], network, purpose, digest) =>
  signed(signer, signature, ["p2pmed/1", "countersign", network, purpose, digest]);
