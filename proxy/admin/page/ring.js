// The ring of one pool with its shares, and the place of a key. The proxy computes both.
import {byId, h, show} from './dom.js';
import {Limit, bar, mark, note, state, table} from './pieces.js';
import {Feed, ask} from './proxy.js';
import {count, percent} from './words.js';

const MOST_LABELS = 16;
const OUTCOMES = {served: 'well', moves: 'degraded', fails: 'down', unknown: 'idle'};
const GONE = new Set(['failing', 'ejected']);
const limit = new Limit(8);
let asked = '';  // identifies the question and the state of the pools at the last refresh

const feed = new Feed(5000, async () => {
  const pool = byId('ring-pool').value;
  const key = byId('key').value;
  if (!pool) return null;
  const where = key ? await ask(`where?${new URLSearchParams({pool, key})}`) : null;
  // A rule may name a pool that this proxy does not serve.
  const drawn = where?.holders.length > 0 ? where.pool : pool;
  return {where, ring: await ask(`shares?${new URLSearchParams({pool: drawn})}`)};
});

function point(turn, radius) {
  const angle = 2 * Math.PI * turn;
  return [radius * Math.sin(angle), -radius * Math.cos(angle)].map(value => value.toFixed(2));
}

/** Draws one arc for each place. Arcs of one look share a path, so 1,000 places stay cheap. */
function picture(places, total) {
  const paths = {plain: '', sick: '', holder: ''};
  const labels = [];
  let turn = 0;
  for (const place of places.filter(one => one.share > 0)) {
    const size = place.share / total;
    const gap = places.length > 100 ? 0 : Math.min(0.003, size / 4);
    const look = place.isSick ? 'sick' : place.holds ? 'holder' : 'plain';
    const drawn = look === 'plain' ? size : Math.max(size, 0.005);
    const arc = to => `A72 72 0 0 1 ${point(to, 72)}`;
    paths[look] += `M${point(turn + gap, 72)}${arc(turn + drawn / 2)}${arc(turn + drawn - gap)}`;
    if (places.length <= MOST_LABELS && size > 0.02) {
      const [x, y] = point(turn + size / 2, 92);
      labels.push(h('text', {x, y}, place.number));
    }
    turn += size;
  }
  return h('svg.ring', {viewBox: '-102 -102 204 204', 'aria-hidden': 'true'},
    Object.entries(paths).map(([look, d]) => h('path', {class: look, d})), labels,
    h('text.total', {y: -6}, count(places.length)),
    h('text', {y: 14}, places.length === 1 ? 'member' : 'members'));
}

function shares({ring, where}, backends) {
  const holders = new Set(where?.holders.map(one => one.place));
  const known = new Map(
    backends.filter(one => one.pool === ring.pool).map(one => [one.backend.address, one]));
  const places = ring.places.map((place, i) => ({
    ...place, number: i + 1, holds: holders.has(place.name),
    isSick: known.get(place.address)?.level === 'down'}));
  if (places.length === 0) return note('No backend is on this ring.');
  const total = places.reduce((sum, one) => sum + one.share, 0);
  const largest = Math.max(...places.map(one => one.share)) || 1;
  const listed = places.length <= limit.first ? places : [...places].sort(
    (a, b) => b.holds - a.holds || b.isSick - a.isSick || b.share - a.share);
  const rows = limit.take(listed).map(place => ({
    key: place.name,
    cells: [
      h('span.soft', place.number),
      [h('code.member', place.name), ' ',
        place.name !== place.address && h('span.soft.small', `on ${place.address} `),
        place.isSick && state('down', known.get(place.address).word), ' ',
        place.holds && h('b.holds.small', 'has the key')],
      h('span.share', bar(place.share / largest), percent(place.share))]}));
  return h('div.shares', picture(places, total),
    h('div', table(['#', 'Member', '#Keys'], rows), limit.button(places.length - limit.most)));
}

function whereabouts(where) {
  const facts = [
    where.by_rule_of && `in pool ${where.pool}, by the rule for “${where.prefix}”`,
    where.hashed != null && where.hashed !== where.key && `hash tag “${where.hashed}”`,
    where.slot != null && `slot ${where.slot}`,
    where.shard && `shard ${where.shard}`,
    where.owner && `coordinated by ${where.owner}`,
    where.consistency && `consistency ${where.consistency}`];
  return h('div.where',
    h('p', h('code', where.key), ' ', h('span.soft', facts.filter(Boolean).join(' · '))),
    where.remark && h('p', where.remark),
    h('ul', where.holders.map(one => h('li', {key: one.name},
      h('p', h('code.holder', one.address), ' ',
        h('span.soft.small', [one.role, one.zone].filter(Boolean).join(', ')), ' ',
        one.state !== 'up' && state(GONE.has(one.state) ? 'down' : 'degraded', one.state)),
      h('p', mark(OUTCOMES[one.if_dead.outcome]), h('span.soft', GONE.has(one.state) ? 'Without it: ' : 'If it dies: '),
        one.if_dead.text)))));
}

export function showRing(status, backends) {
  show(byId('ring-pool'), status.pools.map(({name}) => h('option', {key: name, value: name}, name)));
  const question = JSON.stringify([
    byId('ring-pool').value, byId('key').value, status.pid, status.cluster.applied,
    status.pools.map(pool => pool.epoch)]);
  if (question !== asked) {
    asked = question;
    feed.refresh();
  }
  const answer = feed.value;
  show(byId('ring-epoch'), answer && `${answer.ring.pool} at epoch ${answer.ring.epoch}`);
  show(byId('where'), feed.problem ? note(`No answer about the ring: ${feed.problem}.`)
    : answer?.where && whereabouts(answer.where));
  show(byId('ring-view'), answer && shares(answer, backends));
}
