// The token, and the names of keys, which only its owner may see.
import {byId, h, show} from './dom.js';
import {unlockButton} from './drills.js';
import {note, table} from './pieces.js';
import {Feed, ask, token} from './proxy.js';
import {bytes, count} from './words.js';

const feed = new Feed(3000, async () => {
  if (!token.get()) return null;
  try {
    return await ask('top', {secret: token.get()});
  } catch (error) {
    if (error.status !== 401) throw error;
    // The proxy logs each wrong token, so the page does not try again.
    token.forget();
    show(byId('token-problem'), 'The proxy refuses this token. Each start makes a new one.');
    byId('lock').open = true;
    return null;
  }
});

function close() {
  byId('lock').open = false;
  byId('lock-state').focus();
}

export function watchToken() {
  byId('token-form').addEventListener('submit', event => {
    event.preventDefault();
    const text = byId('token').value.trim();
    byId('token').value = '';
    const isPossible = /^[!-~]+$/.test(text);
    show(byId('token-problem'), !isPossible && 'That is not a token.');
    if (!isPossible) return;
    token.set(text);
    close();
    feed.refresh();
  });
  byId('forget').addEventListener('click', () => {
    token.forget();
    close();
    feed.refresh();
  });
  byId('lock').addEventListener('keydown', event => event.key === 'Escape' && close());
  feed.refresh();
}

export function showKeys() {
  show(byId('lock-state'), token.get() ? 'With the token' : 'Read-only');
  if (!token.get()) {
    return show(byId('keys-view'), h('p.controls',
      h('span.soft', 'The names of keys are shown only with the token.'), unlockButton('Enter the token')));
  }
}
