// The pools, each with its requests, errors and p99 over ten minutes.
import {byId, h, show} from './dom.js';
import {Limit, note, state} from './pieces.js';
import {bytes, count, counted, latency, percent} from './words.js';

const limit = new Limit(12);

/** Draws the newest value at the right edge. A null is a gap. `width` is that of a value, in %. */
function sparkline(values, width) {
  const top = Math.max(...values) || 1;
  let line = '';
  let area = '';
  let run = [];
  const endRun = () => {
    if (run.length === 0) return;
    const steps = run.map(({x, y}) => `V${y}H${(x + width).toFixed(2)}`).join('');
    const x = run[0].x.toFixed(2);
    line += `M${x} ${run[0].y}${steps}`;
    area += `M${x} 100${steps}V100z`;
    run = [];
  };
  values.forEach((value, i) => {
    if (value == null) return endRun();
    run.push({x: 100 - (values.length - i) * width, y: (100 - 96 * value / top).toFixed(1)});
  });
  endRun();
  return h('svg.spark', {viewBox: '0 0 100 100', preserveAspectRatio: 'none', 'aria-hidden': 'true'},
    h('path.area', {d: area}), h('path.line', {d: line}));
}

function stat(label, now, format, values = [], width) {
  const highest = Math.max(0, ...values);
  const tone = label === 'errors/s' ? (highest > 0 ? 'bad' : 'quiet') : null;
  return h('div.stat', {class: tone},
    h('p', h('b', format(now)), h('span.soft.small', label),
      highest > 0 && h('span.soft.small.highest', `max ${format(highest)}`)),
    sparkline(values, width));
}

function conditionOf(pool, incidents) {
  const own = incidents.filter(one => one.pool === pool.name);
  if (own.some(one => one.severity === 'down')) return ['down', 'down'];
  if (own.length > 0) return ['degraded', 'degraded'];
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

/** Returns the minutes that the curves span: fewer than ten while the proxy is young. */
function minutesOf(history) {
  const steps = Math.max(0, ...Object.values(history.pools).map(pool => pool.requests.length));
  return [1, 2, 5].find(minutes => steps * history.step_ms <= minutes * 60_000) ?? 10;
}

export function showPools(status, history) {
  const minutes = history ? minutesOf(history) : 1;
  const width = 100 * history?.step_ms / (minutes * 60_000);
  show(byId('pools-span'), `the last ${minutes === 1 ? 'minute' : `${minutes} minutes`}, at this proxy`);
  let pools = status.pools.map(pool => [pool, conditionOf(pool, status.incidents.active)]);
  if (pools.length > limit.first) {
    pools = pools.sort(([, [a]], [, [b]]) => (a === 'well') - (b === 'well'));
  }
  const rows = limit.take(pools).map(([pool, condition]) => {
    const past = history && Object.hasOwn(history.pools, pool.name) ? history.pools[pool.name] : {};
    const {rate, error_rate: errors, p99_us: p99} = pool.stats ?? {};
    return h('li.pool', {key: pool.name},
      h('div',
        h('div.name', h('h3', pool.name), state(...condition)),
        h('p.soft.small', `${pool.protocol} · ${kindOf(pool)} · ${counted(pool.clients, 'client')}`),
        h('p.soft.small', (pool.listen ?? []).join(' ')),
        pool.values && valuesOf(pool.values),
        pool.leases && leasesOf(pool.leases),
        pool.near_cache && nearCacheOf(pool.near_cache)),
      stat('requests/s', rate, count, past.requests, width),
      stat('errors/s', errors, count, past.errors, width),
      stat('p99', p99, latency, past.p99_us, width));
  });
  show(byId('pools-view'), rows.length > 0 ? h('ul', rows) : note('This proxy has no pool.'),
    limit.button(pools.length - limit.most));
}
