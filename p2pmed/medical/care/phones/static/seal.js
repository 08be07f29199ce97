// Sealing, as medical/phones/carried.py does it, by what the browser itself has (WebCrypto).
const text = new TextEncoder();
const join = (...parts) => new Uint8Array(parts.flatMap((part) => [...part]));
const subtle = crypto.subtle;

export const hex = (raw) => [...raw].map((byte) => byte.toString(16).padStart(2, '0')).join('');
export const bytes = (digits) => new Uint8Array((digits.match(/../g) || []).map((two) => parseInt(two, 16)));

// --- the list: under PIN and code ---

const SALT = text.encode("p2pmed/1 day's list");

export const typedCode = (typed) => typed.normalize('NFKC').toLowerCase().replace(/[^0-9a-z]/g, '')
  .replace(/o/g, '0').replace(/[il]/g, '1');

// The name by which the list is asked for, and the key that opens it: a second of work.
export async function keysOf(pin, code) {
  const typed = await subtle.importKey('raw', text.encode(`${pin}\n${typedCode(code)}`), 'PBKDF2', false, ['deriveBits']);
  const slow = await subtle.deriveBits({ name: 'PBKDF2', hash: 'SHA-256', salt: SALT, iterations: 600000 }, typed, 256);
  const root = await subtle.importKey('raw', slow, 'HKDF', false, ['deriveBits']);
  const both = await subtle.deriveBits({ name: 'HKDF', hash: 'SHA-256', salt: new Uint8Array(0), info: SALT }, root, 512);
  const key = await subtle.importKey('raw', both.slice(32), 'AES-GCM', false, ['encrypt', 'decrypt']);
  return { name: hex(new Uint8Array(both, 0, 16)), key };
}

export async function openList(key, sealed) {
  const raw = await subtle.decrypt({ name: 'AES-GCM', iv: sealed.slice(0, 12) }, key, sealed.slice(12));
  return JSON.parse(new TextDecoder().decode(raw));
}

export async function sealList(key, list) {
  const iv = crypto.getRandomValues(new Uint8Array(12));
  const raw = await subtle.encrypt({ name: 'AES-GCM', iv }, key, text.encode(JSON.stringify(list)));
  return join(iv, new Uint8Array(raw));
}

// --- a visit: to the clinic alone ---

// HPKE base mode, one message (RFC 9180): DHKEM(P-256, HKDF-SHA256), HKDF-SHA256, AES-256-GCM.
const NONE = new Uint8Array(0);
const KEM = join(text.encode('KEM'), [0, 0x10]);
const ALL = join(text.encode('HPKE'), [0, 0x10, 0, 1, 0, 2]);
const CURVE = { name: 'ECDH', namedCurve: 'P-256' };

async function mac(key, data) {
  // WebCrypto refuses an empty key; 32 zeros are the same key to HMAC-SHA256.
  const raw = key.length ? key : new Uint8Array(32);
  const kept = await subtle.importKey('raw', raw, { name: 'HMAC', hash: 'SHA-256' }, false, ['sign']);
  return new Uint8Array(await subtle.sign('HMAC', kept, data));
}
const extract = (suite, salt, label, data) => mac(salt, join(text.encode('HPKE-v1'), suite, text.encode(label), data));
const expand = async (suite, key, label, info, size) =>
  (await mac(key, join([0, size], text.encode('HPKE-v1'), suite, text.encode(label), info, [1]))).slice(0, size);

export async function sealVisit(recipient, id, visit) {
  const once = await subtle.generateKey(CURVE, false, ['deriveBits']);
  const theirs = await subtle.importKey('raw', recipient, CURVE, false, []);
  const sent = new Uint8Array(await subtle.exportKey('raw', once.publicKey));
  const shared = new Uint8Array(await subtle.deriveBits({ name: 'ECDH', public: theirs }, once.privateKey, 256));
  const first = await extract(KEM, NONE, 'eae_prk', shared);
  const secret = await expand(KEM, first, 'shared_secret', join(sent, recipient), 32);
  const info = join(text.encode('p2pmed/1 visit '), id);
  const context = join([0], await extract(ALL, NONE, 'psk_id_hash', NONE), await extract(ALL, NONE, 'info_hash', info));
  const last = await extract(ALL, secret, 'secret', NONE);
  const key = await subtle.importKey('raw', await expand(ALL, last, 'key', context, 32), 'AES-GCM', false, ['encrypt']);
  const iv = await expand(ALL, last, 'base_nonce', context, 12);
  return join(sent, new Uint8Array(await subtle.encrypt({ name: 'AES-GCM', iv }, key, text.encode(JSON.stringify(visit)))));
}
