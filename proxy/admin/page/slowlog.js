// The slow log of this proxy. Keys and clients are shown only with the token.
import {byId, h, show} from './dom.js';
import {isTokenAccepted} from './keys.js';
import {Limit, note, table} from './pieces.js';
import {Feed, ask, token} from './proxy.js';
import {latency, time} from './words.js';

const limit = new Limit(8);
const feed = new Feed(2000, () => ask('slowlog', isTokenAccepted() ? {secret: token.get()} : {}));
feed.refresh();

function partsOf({queue_us, server_us, replica_ack_us}) {
  const longest = Math.max(queue_us, server_us, replica_ack_us);
  return [['queue', queue_us], ['server', server_us], ['replica ack', replica_ack_us]].filter(([, us]) => us > 0)
    .map(([name, us], i) => [i > 0 && ' · ', h(us === longest ? 'b' : 'span.soft', `${name} ${latency(us)}`)]);
}

function rowOf(entry, withClient) {
  const {key, client} = withClient ? entry : {};
  const line = (...words) => h('div.soft.small', words.filter(Boolean).join(' · '));
  return {key: `${entry.pool} ${entry.id}`, cells: [
    [h('code', key ? `${entry.command} ${key}` : entry.command),
      line(time(entry.time_ms), `pool ${entry.pool}`, client && `client ${client.address} ${client.name}`,
        client?.user && client.user !== 'default' && `user ${client.user}`)],
    [partsOf(entry), line(entry.backend, entry.error && `error: ${entry.error}`)],
    latency(entry.duration_us)]};
}

export function showSlowLog() {
  if (feed.problem) return show(byId('slowlog-view'), note(`No answer about slow commands: ${feed.problem}.`));
  if (!feed.value) return;
  const {proxy, entries, keys_shown} = feed.value;
  const withClient = keys_shown && Boolean(token.get());
  show(byId('slowlog-about'), `only of proxy ${proxy || location.host}; newest first`,
    !withClient && '; the token shows keys and clients');
  const headings = ['Command', 'Where the time went', '#Duration'];
  const rows = limit.take(entries).map(entry => rowOf(entry, withClient));
  show(byId('slowlog-view'), rows.length > 0 ? table(headings, rows) : note('The slow log is empty.'),
    limit.button(entries.length - limit.most));
}
