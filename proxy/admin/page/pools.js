// The pools, each with its requests, errors and p99 over ten minutes.
import {byId, h, show} from './dom.js';
import {scopeOf} from './fleet.js';
import {Limit, note, state} from './pieces.js';
import {partialLegend, spanOf, trafficPlots} from './plot.js';
import {bytes, count, counted, percent} from './words.js';

const SERIES = {rate: 'requests', error_rate: 'errors', p99_us: 'p99_us'};
const limit = new Limit(12);

function conditionOf(pool, {incidents, fleet}) {
  const own = incidents.active.filter(one => one.pool === pool.name);
  if (own.some(one => one.severity === 'down')) return ['down', 'down'];
  if (own.length > 0) return ['degraded', 'degraded'];
  if (fleet.proxies.some(one => one.slow_pool === pool.name)) return ['degraded', 'slow'];
  return pool.healthy ? ['well', 'well'] : ['idle', 'not healthy yet'];
}

function kindOf({settings, shards}) {
  if (!settings) return 'discovery';
  if (settings.consistency === 'none') return 'no copies';
  return `${settings.consistency}, ` +
    (shards ? counted(shards.length, 'shard') : `${settings.replicas} copies`);
}

/** Says what compression has saved in the writes of this proxy, which is not the servers' memory. */
function valuesOf({compression_input_bytes: input, compression_output_bytes: output, decode_errors: errors}) {
  const saved = input > 0 ? `${bytes(Math.max(0, input - output))} saved of ${bytes(input)} written, ` : '';
  const total = Object.values(errors).reduce((sum, one) => sum + one, 0);
  return h('p.soft.small.values', `since the start: ${saved}${counted(total, 'decode error')}`);
}

function leasesOf({waits, fills}) {
  const outcomes = Object.entries(fills).map(([outcome, number]) => `${count(number)} ${outcome}`);
  return h('p.soft.small.leases', `leases since the start: ${counted(waits, 'wait')}; fills: ${outcomes.join(', ')}`);
}

function nearCacheOf({hit_rate: now, hits, misses, bytes: size}) {
  const rates = [now != null && `${percent(now)} now`, hits + misses > 0 && `${percent(hits / (hits + misses))} since the start`];
  return h('p.soft.small.near-cache', `near cache: hit rate ${rates.filter(Boolean).join(', ') || '–'}; ${bytes(size)}`);
}

/** All series of the history end at the same time. */
function pointsOf(history, pool, name) {
  const values = history && Object.hasOwn(history.pools, pool) ? history.pools[pool][SERIES[name]] : [];
  return values.map((value, i) => ({
    ms: history.end_ms - (values.length - 1 - i) * history.step_ms, value, missing: history.missing.at(i - values.length)}));
}

export function showPools(status, history) {
  const endMs = history?.end_ms ?? status.incidents.now_ms;
  const span = spanOf(history ? endMs - history.missing.length * history.step_ms : endMs, endMs);
  show(byId('pools-span'), `${span.words} · `, scopeOf(status.fleet), history?.missing.some(Boolean) && partialLegend());
  let pools = status.pools.map(pool => [pool, conditionOf(pool, status)]);
  if (pools.length > limit.first) {
    pools = pools.sort(([, [a]], [, [b]]) => (a === 'well') - (b === 'well'));
  }
  const rows = limit.take(pools).map(([pool, condition]) => {
    const {clients} = status.fleet.pools.find(one => one.name === pool.name) ?? pool;
    const hasOwnCounts = status.cluster.role !== 'alone' && Boolean(pool.values || pool.leases || pool.near_cache);
    return h('li.pool', {key: pool.name},
      h('div',
        h('div.name', h('h3', pool.name), state(...condition)),
        h('p.soft.small', `${pool.protocol} · ${kindOf(pool)}`),
        h('p.soft.small', counted(clients, 'client')),
        h('p.soft.small', (pool.listen ?? []).join(' ')),
        hasOwnCounts && h('p.small', 'At this proxy:'),
        pool.values && valuesOf(pool.values),
        pool.leases && leasesOf(pool.leases),
        pool.near_cache && nearCacheOf(pool.near_cache)),
      trafficPlots(pool.stats, name => pointsOf(history, pool.name, name), span));
  });
  show(byId('pools-view'), rows.length > 0 ? h('ul', rows) : note('This proxy has no pool.'),
    limit.button(pools.length - limit.most));
}
