// Drafts and the screen's lock. They have a file of their own, which no error in page.js can stop.
'use strict';
{ // The block keeps these names apart from those of other scripts.
  // What people type goes to the node as a draft, a second later. A scan or a search is no draft.
  const typed = new Set(), unsent = new Set();
  let typing;
  const keep = () => Promise.all([...unsent].map((form) => {
    const body = new URLSearchParams();
    for (const [name, value] of new FormData(form)) {
      if (typeof value === 'string' && form.elements[name]?.type !== 'password') body.append(name, value);
    }
    unsent.delete(form);
    const headers = { 'P2pmed-Draft': encodeURIComponent(document.title.split(' - ')[0]) };
    return fetch(form.getAttribute('action') || location.href, { method: 'POST', body, headers, keepalive: `${body}`.length < 30000 })
      .catch((error) => { unsent.add(form); throw error; });
  }));
  const locking = document.querySelector('form[action="/lock"]');
  if (locking || document.querySelector('form[action="/mine"] [name=for]')) {
    addEventListener('input', ({ target: { form, autofocus } }) => {
      if (form?.getAttribute('method') !== 'post' || 'look' in form.dataset || !(locking || form.elements.for)) return;
      if (autofocus && form.querySelectorAll('input:not([type=hidden], [type=file]), select, textarea').length < 2) return;
      typed.add(form);
      unsent.add(form);
      clearTimeout(typing);
      typing = setTimeout(() => keep().catch(() => {}), 1000);
    });
    // A typed form that comes back unsaved is kept at once, as the page shows it now.
    const names = (form) => [...form.elements].filter(({ type }) => !/hidden|submit/.test(type)).map(({ name }) => name).filter(Boolean);
    const [sentTo, sentNames] = JSON.parse(sessionStorage.sent ?? '[]');
    delete sessionStorage.sent;
    const wasSent = (form) => {
      const own = names(form), shared = sentNames.filter((name) => own.includes(name));
      return (form.getAttribute('action') || location.pathname) === sentTo && 2 * shared.length > sentNames.length;
    };
    const back = sentTo && document.querySelector('meta[name=unsaved]') && [...document.forms].find(wasSent);
    if (back) {
      [typed, unsent].forEach((forms) => forms.add(back));
      keep().catch(() => {});
    }
    addEventListener('pagehide', () => keep().catch(() => {}));
    addEventListener('submit', (event) => {
      unsent.delete(event.target);
      if (typed.has(event.target)) sessionStorage.sent = JSON.stringify([event.target.getAttribute('action') || location.pathname, names(event.target)]);
      if (!unsent.size || !event.target.matches('[action="/lock"], [action="/patients"]')) return;
      event.preventDefault();
      keep().finally(() => event.target.submit());
    });
  }

  // Lock after minutes without a touch. While the node cannot take a draft, the page waits unseen.
  // Who types for long asks for nothing meanwhile: the node is told, or it would lock by itself.
  const { lock, minutes } = document.body.dataset;
  if (lock) {
    let timer, told = Date.now();
    const away = () => {
      document.body.hidden = true;
      keep().then(() => (locking && typed.size ? locking.submit() : location.replace(lock)), () => setTimeout(away, 5000));
    };
    const touched = () => {
      clearTimeout(timer);
      timer = setTimeout(away, minutes * 60000);
      if (Date.now() - told > 60000) fetch('/awake', { redirect: 'error' }).catch(() => {});
      if (Date.now() - told > 60000) told = Date.now();
    };
    ['pointerdown', 'keydown', 'scroll'].forEach((sign) => addEventListener(sign, touched, { passive: true }));
    touched();
  }

  // "Back" must not bring up the last person's page from the browser's memory.
  addEventListener('pageshow', (event) => { if (event.persisted) location.reload(); });
}
