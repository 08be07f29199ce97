// What the phone keeps: one sealed list, and sealed visits that wait for the clinic. Nothing in clear.
const settled = (request) => new Promise((done, failed) => {
  request.onsuccess = () => done(request.result);
  request.onerror = () => failed(request.error);
});
const opening = indexedDB.open('p2pmed day', 1);
opening.onupgradeneeded = () => ['lists', 'visits'].forEach((name) => opening.result.createObjectStore(name));
const base = settled(opening);

export const read = async (store, key) => settled((await base).transaction(store).objectStore(store).get(key));
export const keys = async (store) => settled((await base).transaction(store).objectStore(store).getAllKeys());

// Done only when it is on the phone's disk.
export const change = async (store, act) => {
  const work = (await base).transaction(store, 'readwrite', { durability: 'strict' });
  act(work.objectStore(store));
  return new Promise((done, failed) => {
    work.oncomplete = done;
    work.onabort = () => failed(work.error);
  });
};
