// Data on its way: slots and keys that move between servers, and replicas that are being filled.
import {byId, h, show} from './dom.js';
import {Limit, bar, note} from './pieces.js';
import {bytes, count, length} from './words.js';

const limit = new Limit(8);
const starts = new Map();  // pool -> {left, copied, ms}: the most slots that were left to move, and when

function slotMove(pool, heardMs) {
  const {total, in_place: placed, moving, waiting, held, frozen, copied = 0} = pool.replication.slots;
  const left = total - placed;
  if (left === 0) {
    starts.delete(pool.name);
    return [];
  }
  const active = moving + waiting;
  if (active === 0 || !(starts.get(pool.name)?.left >= left)) {
    starts.set(pool.name, {left, copied, ms: heardMs});
  }
  const start = starts.get(pool.name);
  const rate = 1000 * (start.left - left + copied - start.copied) / (heardMs - start.ms);
  const facts = [
    active > 0 && `${count(active)} to move`,
    copied > 0 && `about ${count(copied)} copied`,
    rate > 0 && `${count(rate)}/s, about ${length(1000 * (active - copied) / rate)} left`,
    held > 0 && `${count(held)} wait for a backend`,
    frozen > 0 && `${count(frozen)} have lost their majority`];
  const filling = pool.backends.filter(({slots}) => slots && slots.held < slots.wanted);
  return [
    {key: pool.name, title: h('b', pool.name), share: (placed + copied) / total,
      amount: `${count(placed)} of ${count(total)} slots in place`,
      text: facts.filter(Boolean).join(' · ')},
    ...filling.map(({name, address, slots, refusal, copy_failure: failure}) => ({
      key: `${pool.name} ${name}`, title: ['to ', h('code', address)],
      share: (slots.held + (copied && slots.arriving * copied / moving)) / slots.wanted,
      amount: `${count(slots.held)} of ${count(slots.wanted)} slots`,
      text: refusal ?? failure}))];
}

/** A server does not tell how much of a first copy it has, so these moves have no bar. */
function shardMoves(pool) {
  return pool.shards.flatMap(shard => [
    ...shard.replicas.filter(one => one.stage !== 'in-sync').map(one => ({
      key: `${pool.name} ${one.address}`,
      title: [h('b', pool.name), ' to ', h('code', one.address)],
      amount: one.lag_bytes > 0 && `${bytes(one.lag_bytes)} behind`,
      text: one.stage === 'joining' ? `is being filled from ${shard.primary}`
        : `catches up with ${shard.primary}`})),
    ...shard.failover_target ? [{
      key: `${pool.name} switchover ${shard.name}`, title: h('b', pool.name),
      text: `the primary role of shard ${shard.name} moves to ${shard.failover_target}`}] : []]);
}

function keyMove({name, migration}) {
  if (!migration) return [];
  const {state, added = [], leaving = [], weights = [], keys_scanned: scanned, keys_to_scan: total} = migration;
  const deletes = state === 'cleaning' || state === 'cancelling';
  const facts = [
    added.length > 0 && `adds ${added.join(', ')}`,
    leaving.length > 0 && `removes ${leaving.join(', ')}`,
    ...weights.map(one => `weight of ${one.name} from ${one.from} to ${one.to}`),
    deletes ? `${count(migration.keys_deleted)} deleted` : `${count(migration.keys_copied)} copied`,
    migration.runner ? `run by ${migration.runner}` : 'no runner',
    migration.problem];
  return [{key: `${name} migration`, title: [h('b', name), ` migration: ${state}`],
    share: total > 0 ? scanned / total : 0, amount: `${count(scanned)} of ${count(total)} keys scanned`,
    text: facts.filter(Boolean).join(' · ')}];
}

export function showMoves({pools}, heardMs) {
  const moves = pools.flatMap(
    pool => pool.replication ? slotMove(pool, heardMs) : [...keyMove(pool), ...pool.shards ? shardMoves(pool) : []]);
  show(byId('moves-view'),
    moves.length === 0 ? note('No data is moving.')
      : h('ul', limit.take(moves).map(move => h('li.move', {key: move.key},
        h('p.name', h('span', move.title), h('span.small', move.amount)),
        move.share != null && bar(move.share),
        h('p.soft.small', move.text)))),
    limit.button(moves.length - limit.most));
}
