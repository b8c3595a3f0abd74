// The cluster: who leads, who is down, and how far each member has come.
import {byId, h, show} from './dom.js';
import {Limit, note, state, table} from './pieces.js';
import {count, length} from './words.js';

const SILENT_SECONDS = 5;
const limit = new Limit(12);

const isDown = row => row.down_seconds != null;

function conditionOf(row) {
  if (isDown(row)) return state('down', `down ${length(1000 * row.down_seconds)}`);
  if (row.last_contact > SILENT_SECONDS) {
    return state('degraded', `${row.state}, silent for ${length(1000 * row.last_contact)}`);
  }
  return state('well', row.state);
}

function standing(cluster) {
  if (cluster.stopped) {
    return state(cluster.has_leader ? 'degraded' : 'down', `This member has stopped: ${cluster.stopped}`);
  }
  if (cluster.outdated) return state('degraded', cluster.outdated);
  if (!cluster.has_leader) {
    return state('down', 'The cluster has no majority, or this proxy is cut off. ' +
      'It serves with the last agreed map.');
  }
  return [cluster.leader ? [h('b', cluster.leader), ' leads'] : `This proxy subscribes to ${cluster.voter}`,
    cluster.term && ` in term ${cluster.term}`, '. ',
    h('span.soft', `This is ${cluster.role} ${cluster.member}, at epoch ${cluster.epoch}.`)];
}

export function showCluster({cluster}, members) {
  const view = byId('cluster-view');
  if (cluster.role === 'alone') {
    return show(view, note('This proxy runs alone. With a [cluster], several proxies agree on the ' +
      'backends and change their rings together.'));
  }
  let all = members.problem ? [] : members.value?.members ?? [];
  const isFromLeader = all.length > 0;
  const newest = Math.max(0, ...all.map(row => row.epoch ?? 0));
  const rowOf = row => ({
    key: `${row.id} ${row.name}`,
    cells: [
      [h('b', row.name), ' ', row.address && h('span.address.soft.small', row.address)],
      row.zone || '–',
      isFromLeader ? conditionOf(row) : state('idle', row.role),
      count(row.behind),
      row.epoch == null ? '–' : row.epoch < newest ? state('degraded', row.epoch) : row.epoch]});
  if (!isFromLeader) all = cluster.proxies ?? [];
  if (all.length > limit.first) all = [...all].sort((a, b) => isDown(b) - isDown(a));
  show(view, h('p', standing(cluster)),
    all.length > 0 && table(['Member', 'Zone', 'State', '#Lag', '#Epoch'], limit.take(all).map(rowOf)),
    limit.button(all.length - limit.most),
    !isFromLeader && members.heardMs > 0 &&
      note('No leader answers, so the state of the members is not known.'));
}
