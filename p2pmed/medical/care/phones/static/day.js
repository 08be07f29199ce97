// A day's list away from the clinic: opened by PIN and code, worked on, handed in.
import { fit, personOf, refill, typedIn, visitOf, warn, worded } from './form.js';
import { bytes, hex, keysOf, openList, sealList, sealVisit } from './seal.js';
import { change, keys, read } from './store.js';

const TRIES_MAX = 5;
const AWAY_MS = 3 * 60000;
const $ = (id) => document.getElementById(id);
const form = $('visit');
let kept; // the sealed list, as it lies on the phone
let list, key; // in clear: in memory only, and only while it is open
let code = ''; // so that after a pause the PIN is enough
let whose; // place in the list of whoever is on the form

const show = (id) => ['open', 'people', 'visit'].forEach((each) => { $(each).hidden = each !== id; });
const say = (what, count = '') => document.querySelectorAll('[data-say]').forEach((words) => {
  words.hidden = words.dataset.say !== what;
  words.querySelectorAll('.count').forEach((place) => { place.textContent = count; });
});
// Away from the clinic an address may neither answer nor refuse.
const send = (path, method, body) =>
  fetch(`/day/${path}`, { method, body, redirect: 'error', signal: AbortSignal.timeout?.(15000) });
const ask = (word, name) => send(word, 'POST', bytes(name));
const now = () => Date.now() - (kept?.ahead || 0);

// --- the list ---

const keep = () => change('lists', (store) => store.put(kept, 'day'));
async function reseal() {
  kept.draft = !!list.draft;
  kept.sealed = await sealList(key, list);
  await keep();
}
async function forget() {
  await change('lists', (store) => store.delete('day'));
  kept = list = key = undefined;
  code = '';
  $('rows').replaceChildren();
  form.reset();
  lock();
}

async function take(name) {
  const answer = await ask('take', name).catch(() => null);
  if (!answer?.ok) return say({ 404: 'wrong', 409: 'used', 423: 'unlock' }[answer?.status] || 'far');
  if (kept?.draft) { // the new list would take its place
    kept.tries -= 1;
    await keep();
    say('draft');
    return null;
  }
  const told = await answer.json();
  const [sealed, secrets] = [told.sealed, told.secrets].map((text) => Uint8Array.from(atob(text), (char) => char.charCodeAt(0)));
  kept = { name, sealed, secrets, until: told.until, ahead: Date.now() - told.now, tries: 0 };
  await keep(); // before the clinic deletes its copy
  ask('taken', name).catch(() => {});
  return kept;
}

$('open').onsubmit = async (event) => {
  event.preventDefault();
  const typed = new FormData($('open'));
  say('wait');
  const given = typed.get('code') || code;
  const found = await keysOf(typed.get('pin'), given);
  if (!kept && !await take(found.name)) return;
  if (kept.name !== found.name) {
    kept.tries += 1;
    await keep(); // first: closing the browser gives no further tries
    const other = navigator.onLine && await take(found.name);
    if (other === null) return;
    if (other) say(''); // a new slip, for another list
    else if (kept.tries < TRIES_MAX) return say('wrong', TRIES_MAX - kept.tries);
    else {
      await forget();
      return say('gone');
    }
  }
  list = await openList(found.key, kept.sealed);
  [key, code, kept.tries] = [found.key, given, 0];
  await keep();
  say('');
  if (list.draft) return begin(list.draft.whose, list.draft.typed);
  return people();
};

function lock() {
  list = key = undefined;
  $('rows').replaceChildren();
  form.reset();
  $('open').reset();
  $('code').hidden = !!code;
  $('code').querySelector('input').required = !code;
  show('open');
  waiting();
}

async function people() {
  const rows = list.people.map((person, place) => {
    const row = $('row').content.cloneNode(true);
    const put = (what, text) => { row.querySelector(what).textContent = text || ''; };
    put('.name', person.name);
    put('.born', person.birth_date);
    put('.why', [worded(person.why), ...person.danger].filter(Boolean).join(', '));
    put('.where', person.address);
    const call = row.querySelector('.call');
    call.textContent = person.phone;
    if (person.phone) call.href = `tel:${person.phone.replace(/[^\d+]/g, '')}`;
    row.querySelector('.seen').hidden = !list.seen?.[place];
    row.querySelector('button').onclick = () => begin(place);
    row.firstElementChild.dataset.words = [person.name, ...person.names, person.address, person.phone].join(' ').toLowerCase();
    return row;
  });
  $('rows').replaceChildren(...rows);
  $('search').oninput({ target: $('search') });
  show('people');
  waiting();
}
$('search').oninput = ({ target }) => [...$('rows').children].forEach((row) => {
  row.hidden = !row.dataset.words.includes(target.value.trim().toLowerCase());
});
$('other').onclick = () => begin(-1);
$('lock').onclick = lock;

// --- a visit ---

const person = () => list.people[whose] || list.other;
function begin(place, typed) {
  whose = place;
  fit(form, person());
  $('who').textContent = person().name;
  $('allergies').textContent = person().allergies.join(', ');
  $('ask').hidden = !!person().allergies.length;
  $('known').replaceChildren(...[...person().names, ...person().measured, ...person().medicines].map((line) => {
    const item = document.createElement('li');
    item.textContent = line;
    return item;
  }));
  if (typed) refill(form, typed);
  warn(form, person());
  say('');
  show('visit');
  waiting();
  scrollTo(0, 0);
}

let saving = Promise.resolve();
let queued = false;
form.oninput = () => {
  warn(form, person());
  list.draft = { whose, typed: typedIn(form) }; // a flat battery loses no more than a few letters
  if (queued) return;
  queued = true;
  saving = saving.then(() => {
    queued = false;
    return list && reseal();
  });
};
$('cancel').onclick = async () => {
  delete list.draft;
  await reseal();
  people();
};

let recording = false; // a second tap is no second visit
form.onsubmit = async (event) => {
  event.preventDefault();
  if (recording) return;
  recording = true;
  await record().finally(() => { recording = false; });
};
async function record() {
  const visit = visitOf(form, new Date(now()));
  const known = list.people[whose];
  const met = known ? known.new : { id: hex(crypto.getRandomValues(new Uint8Array(16))), ...personOf(form) };
  if (!Object.keys(visit.numbers).length && !Object.values(visit).some((part) => part.length)) return say('empty');
  if (!known) whose = list.people.push({ ...list.other, name: met.name, address: met.address, phone: met.phone, new: met }) - 1;
  // No two visits have one moment: by it the clinic knows them apart.
  list.last = Math.max(now(), (list.last || 0) + 1000);
  const id = crypto.getRandomValues(new Uint8Array(16));
  new DataView(id.buffer).setUint32(0, list.last / 1000); // visits are handed in as they were made
  const whole = { token: list.token, at_ms: Math.floor(list.last), ...(met ? { new: met } : { who: whose }), ...visit };
  const sealed = await sealVisit(bytes(list.key), id, whole);
  await change('visits', (store) => store.put({ list: kept.name, secrets: kept.secrets, sealed }, hex(id)));
  (list.seen ||= {})[whose] = true;
  delete list.draft;
  await saving;
  await reseal();
  await people();
  return say('saved');
}

// --- back at the clinic ---

async function waiting() {
  const count = (await keys('visits')).length;
  document.querySelectorAll('.waiting').forEach((place) => { place.textContent = count; });
  $('back').hidden = (!count && !kept) || !$('visit').hidden;
}

$('hand-in').onclick = async () => {
  if (kept?.draft) return say('draft');
  const ids = await keys('visits');
  const lists = new Set(kept ? [kept.name] : []);
  let refused = false;
  say('wait');
  try {
    for (const id of ids) {
      const visit = await read('visits', id);
      const named = (raw) => new Uint8Array([...bytes(visit.list), ...raw]);
      const bring = () => send(`visits/${id}`, 'PUT', named(visit.sealed));
      let answer = await bring();
      if (answer.status === 404) { // a new computer: it can open them by the old one's recovery words
        await send('learn', 'POST', named(visit.secrets));
        answer = await bring();
      }
      if (!answer.ok) { // the later ones are handed in all the same
        refused = true;
        continue;
      }
      lists.add(visit.list);
      await change('visits', (store) => store.delete(id)); // the clinic has it on its disk
    }
    if (refused) {
      waiting();
      return say('refused');
    }
    for (const name of lists) await ask('back', name);
  } catch {
    waiting();
    return say('far');
  }
  await forget();
  return say('back', ids.length);
};

// --- the page begins ---

let timer;
const touched = () => {
  clearTimeout(timer);
  timer = setTimeout(() => list && lock(), AWAY_MS);
};
['pointerdown', 'keydown'].forEach((sign) => addEventListener(sign, touched, { passive: true }));

async function isOver() {
  if (!kept) return false;
  if (now() > kept.until) return true;
  return (await ask('still', kept.name).catch(() => null))?.status === 410;
}
async function look() {
  if (!$('visit').hidden || !await isOver()) return;
  await forget();
  say('ended');
}

kept = await read('lists', 'day');
lock();
say(kept ? '' : 'none');
look();
setInterval(look, 60000);
// A browser whose warning was clicked away refuses the worker, and with it the page when away.
// Out of reach of the clinic, registering may fail though the worker of before serves the page.
Promise.resolve().then(() => navigator.serviceWorker.register('/day/worker.js'))
  .catch(() => { $('untrusted').hidden = !!navigator.serviceWorker?.controller; });
navigator.storage?.persist?.(); // never awaited: Firefox answers when the person does
document.body.dataset.ready = '1';
