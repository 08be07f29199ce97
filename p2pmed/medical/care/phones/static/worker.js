// Keeps the empty page, so that it opens away from the clinic. It never sees a patient's data.
const SHELL = 'day-EDITION';
const FILES = ['/day/', '/day/day.js', '/day/form.js', '/day/seal.js', '/day/store.js', '/static/style.css'];
self.addEventListener('install', (event) => {
  event.waitUntil(caches.open(SHELL).then((cache) => cache.addAll(FILES)).then(() => self.skipWaiting()));
});
self.addEventListener('activate', (event) => {
  const old = (names) => Promise.all(names.filter((name) => name !== SHELL).map((name) => caches.delete(name)));
  event.waitUntil(caches.keys().then(old).then(() => self.clients.claim()));
});
self.addEventListener('fetch', (event) => {
  if (event.request.method === 'GET') {
    event.respondWith(caches.match(event.request).then((kept) => kept || fetch(event.request)));
  }
});
