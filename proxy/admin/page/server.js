// One server: its memory, keys, evictions, replication and history. The page's address names the
// server, so a link to it can be shared.
import {byId, h, show} from './dom.js';
import {scopeOf} from './fleet.js';
import {bar, note, state, table} from './pieces.js';
import {BYTES, COUNT, partialLegend, plot, spanOf, trafficPlots} from './plot.js';
import {Feed, ask} from './proxy.js';
import {eventList} from './timeline.js';
import {bytes, count, counted, length, percent, time} from './words.js';

const MAX_EVENTS = 8;
let asked = '';  // the query of the server that is shown

const queryOf = (pool, backend) => String(new URLSearchParams({pool, backend: backend.name}));
export const linkTo = (pool, backend) => `#${queryOf(pool, backend)}`;

const feed = new Feed(1000, async () => asked ? {query: asked, ...await ask(`server?${asked}`)} : null);

export function watchServer() {
  const dialog = byId('server');
  addEventListener('hashchange', () => dispatchEvent(new Event('redraw')));
  dialog.addEventListener('close', () => {
    asked = '';
    history.replaceState(null, '', location.pathname);
  });
  dialog.addEventListener('click', ({target}) => target.matches('#server, #server-close') && dialog.close());
}

const fact = (name, value, ...more) => h('div', h('dt.soft.small', name), h('dd', h('b', value), h('p.soft.small', more)));

function facts(info) {
  const {memory_bytes: used, max_memory_bytes: most, hits, misses} = info;
  return h('dl.facts',
    fact('Memory', bytes(used), most > 0 && used != null ? [`${percent(used / most)} of ${bytes(most)}`, bar(used / most)]
      : most === 0 && 'no limit'),
    fact('Keys', count(info.keys), 'with keys of quorate'),
    fact('Evictions', count(info.evictions), info.eviction_policy ? `policy ${info.eviction_policy}` : 'since its start'),
    fact('Hit rate', hits + misses > 0 ? percent(hits / (hits + misses)) : '–', 'with reads by quorate'),
    fact('Uptime', info.uptime_seconds == null ? '–' : length(1000 * info.uptime_seconds),
      info.connections != null && counted(info.connections, 'connection')));
}

/** Says what the cluster has agreed on. */
function agreedCopies(pool, backend) {
  if (pool.replication) {
    const {held = 0, wanted = 0} = backend.slots ?? {};
    return h('p', `The proxies write each key to ${pool.replication.replicas} servers. This one holds ` +
      `${count(held)} of the ${count(pool.replication.slots.total)} slots`, held !== wanted && `, and should hold ${count(wanted)}`, '.');
  }
  if (pool.discovery) return h('p', `Redis ${pool.discovery.kind === 'cluster' ? 'Cluster' : 'Sentinel'} manages the replicas of this pool.`);
  if (!backend.shard) return h('p', 'quorate makes no copies in this pool.');
  return table([`Shard ${backend.shard}`, 'Role', '#Lag'],
    pool.backends.filter(one => one.shard === backend.shard).map(one => ({key: one.name, cells: [
      one === backend ? h('b', h('code', one.address)) : h('a', {href: linkTo(pool.name, one)}, h('code', one.address)),
      state(one.state !== 'up' ? 'down' : one.in_use ? 'well' : 'degraded', one.role === 'in-sync' ? 'replica, in sync' : one.role),
      bytes(one.lag_bytes)]})));
}

/** Says what a Redis server tells about itself. */
function ownReplication({role, primary, link, replicas = []}) {
  if (role === 'replica') return note(`The server says: replica of ${primary}, link ${link}.`);
  return replicas.length > 0 && note('The server says: primary of ',
    replicas.map(one => `${one.address} (${one.state}, ${bytes(one.lag_bytes)} behind)`).join(', '), '.');
}

function plots({readings, traffic, now_ms: nowMs}, backend, fleet) {
  const span = spanOf(Math.min(readings[0]?.time_ms ?? nowMs, traffic[0]?.time_ms ?? nowMs), nowMs);
  const pointsIn = list => name => list.map(one => ({ms: one.time_ms, value: one[name], missing: one.missing}));
  return [
    h('div.title', h('h3', 'History'), h('p.soft.small', `${span.words} · traffic of `, scopeOf(fleet),
      traffic.some(one => one.missing) && partialLegend())),
    h('div.plots',
      [['memory_bytes', 'memory', BYTES], ['keys', 'keys', COUNT], ['eviction_rate', 'evictions/s', COUNT]].map(
        ([name, label, unit]) => plot({label, now: readings.at(-1)?.[name], unit, points: pointsIn(readings)(name), span})),
      trafficPlots(backend.stats, pointsIn(traffic), span))];
}

function problemOf(answer) {
  if (feed.problem) return `No answer from the proxy: ${feed.problem}.`;
  return answer?.problem && `No numbers from the server: ${answer.problem}.` +
    (answer.read_ms ? ` These are of ${time(answer.read_ms)}.` : '');
}

export function showServer(status, backends, timeline) {
  const wanted = new URLSearchParams(location.hash.slice(1));
  const found = backends.find(one => one.pool === wanted.get('pool') && one.backend.name === wanted.get('backend'));
  const query = found ? queryOf(found.pool, found.backend) : '';
  if (query !== asked) {
    asked = query;
    feed.refresh();
    if (!found) byId('server').close();
    else if (!byId('server').open) byId('server').showModal();
  }
  if (!found) return;
  const {backend, level, word, why} = found;
  const pool = status.pools.find(one => one.name === found.pool);
  const answer = feed.value?.query === query ? feed.value : null;
  const problem = problemOf(answer);
  const events = (timeline?.events ?? []).filter(one => one.pool === pool.name && one.backend === backend.address);
  show(byId('server-name'), backend.address);
  show(byId('server-state'), state(level, word), h('span.soft', [
    why, `pool ${pool.name}`, backend.zone && `zone ${backend.zone}`, `${pool.protocol} ${backend.version ?? ''}`,
  ].filter(Boolean).map(text => ` · ${text}`)));
  show(byId('server-view'),
    problem && h('p.problem.degraded', {key: 'problem'}, problem),
    facts(answer?.info ?? {}),
    h('section', answer && plots(answer, backend, status.fleet)),
    h('section.replication', h('div.title', h('h3', 'Replication')),
      agreedCopies(pool, backend), answer && !problem && ownReplication(answer.info)),
    h('section', h('div.title', h('h3', 'Events')),
      events.length > 0 ? eventList(events.reverse().slice(0, MAX_EVENTS)) : note('The timeline has no event for this server.')));
}
