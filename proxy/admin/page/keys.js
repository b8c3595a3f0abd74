// The token, and the names of keys, which only its owner may see.
import {byId, h, show} from './dom.js';
import {unlockButton} from './drills.js';
import {Limit, note, table} from './pieces.js';
import {Feed, ask, token} from './proxy.js';
import {bytes, count, percent} from './words.js';

const hotLimit = new Limit(8);
const largeLimit = new Limit(8);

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

/** Other views send the token only then, because the proxy logs each wrong one. */
export const isTokenAccepted = () => Boolean(token.get() && feed.value);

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

/** Returns a table of the list `name` of all pools, descending by the field `measure`. */
function ranking(name, measure, limit, headings, cellsOf, ifEmpty) {
  const all = feed.value.pools.flatMap(pool => (pool[name] ?? []).map(one => ({...one, pool: pool.name})));
  all.sort((a, b) => b[measure] - a[measure]);
  const rows = limit.take(all).map(
    one => ({key: `${one.pool} ${one.key}`, cells: [h('code', one.key), one.pool, ...cellsOf(one)]}));
  return h('div', rows.length > 0 ? table(headings, rows) : note(ifEmpty),
    limit.button(all.length - limit.most));
}

function nearCacheAdvice() {
  return feed.value.pools.flatMap(pool => pool.near_cache_advice ?? []).map(({pool, line, price}) => h('p.advice',
    'The proxy can answer hot keys that are seldom written. In ', h('code', `[pool.${pool}]`), ': ',
    h('code.command', line), ' ', h('span.soft', price)));
}

export function showKeys() {
  show(byId('lock-state'), token.get() ? 'With the token' : 'Read-only');
  if (!token.get()) {
    return show(byId('keys-view'), h('p.controls',
      h('span.soft', 'The names of keys are shown only with the token.'), unlockButton('Enter the token')));
  }
  if (feed.problem) return show(byId('keys-view'), note(`No answer about keys: ${feed.problem}.`));
  if (!feed.value) return show(byId('keys-view'));
  show(byId('keys-view'), h('div.keys',
    ranking('hot_keys', 'rate', hotLimit, ['Hot key', 'Pool', 'Backend', '#Requests/s', '#Share'],
      one => [h('code', one.backend ?? '–'), count(one.rate), percent(one.share)], 'No key was hot in the last minute.'),
    ranking('large_keys', 'bytes', largeLimit, ['Large key', 'Pool', 'Command', '#Size'],
      one => [one.command, bytes(one.bytes)], 'No large key was seen in the last minute.')), nearCacheAdvice());
}
