// The backends, by pool, and in it by shard or else by zone. A long list begins with the sick ones and is cut short, so the
// work of an update does not grow with the number of backends that are well.
import {byId, h, show} from './dom.js';
import {Limit, note, state} from './pieces.js';
import {linkTo} from './server.js';
import {bytes, count, counted, latency, length, time} from './words.js';

const RANKS = {down: 0, degraded: 1, well: 2, idle: 2};
const limit = new Limit(36);

/** Returns a function that tells how many times slower a backend is than the middle one of its
    pool, or 0 if the difference does not matter. */
function slownessIn(pool) {
  const measures = [['p50_us', 5, 5000], ['p99_us', 10, 50_000]].map(([name, factor, floor]) => {
    const all = pool.backends.map(one => one.stats?.[name]).filter(Boolean).sort((a, b) => a - b);
    return {name, factor, floor, usual: all[Math.floor((all.length - 1) / 2)]};
  });
  return ({stats}) => {
    if (!(stats?.rate >= 1)) return 0;  // a few requests prove nothing
    const found = measures.find(
      ({name, factor, floor, usual}) => stats?.[name] >= Math.max(factor * usual, floor));
    return found ? stats[found.name] / found.usual : 0;
  };
}

function conditionOf(backend, slowness, incident) {
  if (backend.evidence) return ['down', 'faulty'];
  if (backend.state === 'ejected' || backend.state === 'failing') return ['down', backend.state];
  if (backend.drained) return ['idle', 'drained'];
  if (backend.off_ring && !incident) return ['idle', 'off the ring'];
  if (slowness) return ['degraded', 'slow'];
  if (incident) return [incident.severity, backend.in_use ? 'in use' : 'not in use'];
  if (backend.state !== 'up') return [backend.state === 'joining' ? 'idle' : 'degraded', backend.state];
  if (backend.in_use) return ['well', 'in use'];
  return backend.spare ? ['idle', 'spare'] : ['degraded', 'connected'];
}

/** Returns what the page says about each backend of the pool. */
export function describeBackends(pool, incidents) {
  const slownessOf = slownessIn(pool);
  const byAddress = new Map(
    incidents.filter(one => one.pool === pool.name && one.backend).map(one => [one.backend, one]));
  return pool.backends.map(backend => {
    const slowness = slownessOf(backend);
    const incident = byAddress.get(backend.address);
    const [level, word] = conditionOf(backend, slowness, incident);
    const why = word === 'slow' ? `${count(slowness)} times as slow as the others`
      : backend.reason || incident?.why;
    const zone = backend.zone ?? '';
    return {backend, pool: pool.name, zone, group: backend.shard ?? zone, level, word, why};
  });
}

function roleOf({name, address, shard, zone, role, stands_in_for: place}) {
  const words = [name !== address && name, place && `stands in for ${place}`];
  if (shard) words.push(role === 'in-sync' ? 'replica' : role, zone && `zone ${zone}`);
  return words.filter(Boolean).join(' · ');
}

function memoryOf({memory_bytes: used, max_memory_bytes: most}) {
  return used != null && h('span.memory', {title: 'memory'}, bytes(used), most > 0 && ` of ${bytes(most)}`);
}

function tile({backend, pool, level, word, why}, nowMs) {
  const {rate, error_rate: errors, p99_us: p99} = backend.stats ?? {};
  const since = backend.since_ms > 0 && word !== 'slow' && backend.since_ms;
  const isSick = RANKS[level] < RANKS.well;
  const href = linkTo(pool, backend);
  // A click that ends a selection opens nothing.
  const onclick = ({target}) => {
    if (getSelection().isCollapsed && !target.closest('a')) location.hash = href;
  };
  return h('li.backend', {key: backend.name, class: level, onclick},
    h('p.name', h('a', {href, draggable: 'false'}, h('code', backend.address)), state(level, word)),
    h('p.name.soft.small', h('span', roleOf(backend)), memoryOf(backend)),
    h('p.name.small',
      h('span', `${count(rate)}/s · `, h(word === 'slow' ? 'b' : 'span', `p99 ${latency(p99)}`),
        errors > 0 && h('b.state.down', ` · ${count(errors)} errors/s`)),
      since && h('span.soft', {title: `since ${time(since)}`}, `for ${length(nowMs - since)}`)),
    (why || isSick) && h('p.small', why, isSick && since && h('span.soft', ` since ${time(since)}`)));
}

function groupBy(list, keyOf) {
  const groups = new Map();
  for (const one of list) {
    if (!groups.has(keyOf(one))) groups.set(keyOf(one), []);
    groups.get(keyOf(one)).push(one);
  }
  return groups;
}

const groupKey = one => `${one.pool} ${one.group}`;
const sickOf = list => list.filter(one => RANKS[one.level] < RANKS.well).length;

function summary(list) {
  const sick = sickOf(list);
  return counted(list.length, 'backend') +
    (sick > 0 ? `, ${count(sick)} need${sick === 1 ? 's' : ''} attention` : '');
}

/** Returns the sick backends, and then the others from each zone in turn. So shards stay whole. */
function byUrgency(list) {
  const ranked = [...groupBy(list, one => one.backend.shard ? one.pool : groupKey(one)).values()].flatMap(
    zone => zone.sort((a, b) => RANKS[a.level] - RANKS[b.level]).map((one, turn) => ({one, turn})));
  ranked.sort((a, b) => RANKS[a.one.level] - RANKS[b.one.level] || a.turn - b.turn);
  return ranked.map(({one}) => one);
}

export function showBackends(all, nowMs) {
  const words = byId('filter').value.toLowerCase().split(/\s+/).filter(Boolean);
  const matching = words.length === 0 ? all : all.filter(({backend, pool, group, word, why}) => {
    const text = [backend.address, roleOf(backend), pool, group, word, why].join(' ').toLowerCase();
    return words.every(one => text.includes(one));
  });
  const listed = matching.length > limit.first ? limit.take(byUrgency(matching)) : matching;
  const groups = groupBy(all, groupKey);
  const groupBox = ([group, list]) => h('div.group', {key: group},
    (group || all.length > limit.first) && h('h4.small', group || 'no zone', ' ',
      h('span.soft', summary(groups.get(groupKey(list[0]))))),
    h('ul', list.map(one => tile(one, nowMs))));
  show(byId('backends-count'), summary(all), words.length > 0 && ` · ${count(matching.length)} found`);
  show(byId('backends-view'),
    [...groupBy(listed, one => one.pool)].map(([pool, list]) => h('div.groups', {key: pool},
      h('h3', pool), h('div', [...groupBy(list, one => one.group)].map(groupBox)))),
    listed.length === 0 && note(all.length > 0 ? 'No backend matches.' : 'No backend is known.'),
    limit.button(matching.length - listed.length));
}
