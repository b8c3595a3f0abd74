// The proxies whose traffic the page adds up, and those that are missing from the sums.
import {byId, h, show} from './dom.js';
import {Limit, bar, state, table} from './pieces.js';
import {count, latency} from './words.js';

const limit = new Limit(6);

/** Says whose traffic the numbers include. */
export function scopeOf({proxies, missing}) {
  if (missing.length === 0) return proxies.length > 1 ? `all ${count(proxies.length)} proxies` : 'this proxy';
  const names = missing.slice(0, 3).map(one => one.name).join(', ') + (missing.length > 3 ? ' …' : '');
  return state('degraded', `${count(proxies.length)} of ${count(proxies.length + missing.length)} proxies; missing: ${names}`);
}

export function showFleet({fleet: {proxies, missing}, cluster}) {
  byId('proxies').hidden = byId('to-proxies').hidden = cluster.role === 'alone';
  const busiest = Math.max(...proxies.map(one => one.stats.rate)) || 1;
  const isSick = one => one.slow_pool || one.stats.error_rate > 0;
  const rowOf = ({name, observer, slow_pool: slow, clients, stats}) => ({key: name, cells: [
    [h('b', name), ' ', h('span.soft.small', [observer && 'observer', name === cluster.member && 'this one'].filter(Boolean).join(', ')),
      ' ', slow && state('degraded', 'slow'), ' ', slow && h('span.soft.small', `in pool ${slow}`)],
    count(clients),
    h('span.share', bar(stats.rate / busiest), count(stats.rate)),
    stats.error_rate > 0 ? h('b.state.down', count(stats.error_rate)) : '0',
    latency(stats.p50_us),
    h(slow ? 'b' : 'span', latency(stats.p99_us))]});
  const missingRowOf = ({name, why}) => ({key: name, cells: [
    [h('b', name), ' ', state('degraded', 'missing'), ' ', h('span.soft.small', why)], ...Array(5).fill('–')]});
  const others = proxies.filter(one => !isSick(one));
  if (proxies.length > limit.first) others.sort((a, b) => b.stats.rate - a.stats.rate);
  const all = [...proxies.filter(isSick), ...missing, ...others];
  show(byId('proxies-view'),
    table(['Proxy', '#Clients', '#Requests/s', '#Errors/s', '#p50', '#p99'],
      limit.take(all).map(one => one.stats ? rowOf(one) : missingRowOf(one))),
    limit.button(all.length - limit.most));
}
