// The pools, each with its requests, errors and p99 over ten minutes.
import {byId, h, show} from './dom.js';
import {Limit, note, state} from './pieces.js';
import {count, counted, latency} from './words.js';

const SPAN_MS = 600_000;
const limit = new Limit(12);

/** Draws the newest value at the right edge. A null is a gap. */
function sparkline(values, stepMs) {
  const top = Math.max(...values) || 1;
  const width = 100 * stepMs / SPAN_MS;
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

function figure(label, now, format, values = [], stepMs) {
  const highest = Math.max(0, ...values);
  const tone = label === 'errors/s' ? (highest > 0 ? 'bad' : 'quiet') : null;
  return h('div.figure', {class: tone},
    h('p', h('b', format(now)), h('span.soft.small', label),
      highest > 0 && h('span.soft.small.highest', `max ${format(highest)}`)),
    sparkline(values, stepMs));
}

function conditionOf(pool, incidents) {
  const own = incidents.filter(one => one.pool === pool.name);
  if (own.some(one => one.severity === 'down')) return ['down', 'down'];
  if (own.length > 0) return ['degraded', 'degraded'];
  return pool.whole ? ['well', 'well'] : ['idle', 'not whole'];
}

function kindOf({rules, shards}) {
  if (!rules) return 'discovery';
  if (rules.consistency === 'none') return 'no copies';
  return `${rules.consistency}, ` +
    (shards ? counted(shards.length, 'shard') : `${rules.replicas} copies`);
}

export function showPools(status, history) {
  let pools = status.pools.map(pool => [pool, conditionOf(pool, status.account.incidents)]);
  if (pools.length > limit.first) {
    pools = pools.sort(([, [a]], [, [b]]) => (a === 'well') - (b === 'well'));
  }
  const rows = limit.take(pools).map(([pool, condition]) => {
    const past = history && Object.hasOwn(history.pools, pool.name) ? history.pools[pool.name] : {};
    const {rate, error_rate: errors, p99_us: p99} = pool.figures ?? {};
    return h('li.pool', {key: pool.name},
      h('div',
        h('div.name', h('h3', pool.name), state(...condition)),
        h('p.soft.small', `${pool.protocol} · ${kindOf(pool)} · ${counted(pool.clients, 'client')}`),
        h('p.soft.small', (pool.listen ?? []).join(' '))),
      figure('requests/s', rate, count, past.requests, history?.step_ms),
      figure('errors/s', errors, count, past.errors, history?.step_ms),
      figure('p99', p99, latency, past.p99_us, history?.step_ms));
  });
  show(byId('pools-view'), rows.length > 0 ? h('ul', rows) : note('This proxy has no pool.'),
    limit.button(pools.length - limit.most));
}
