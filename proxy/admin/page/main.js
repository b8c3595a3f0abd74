// The page of the admin port. Feeds ask the proxy, and every answer or input redraws all views.
import {showIncidents} from './incidents.js';
import {describeBackends, showBackends} from './backends.js';
import {showCluster} from './cluster.js';
import {byId, show} from './dom.js';
import {showDrills} from './drills.js';
import {showFleet} from './fleet.js';
import {showKeys, watchToken} from './keys.js';
import {showMoves} from './moves.js';
import {showPools} from './pools.js';
import {Feed, ask} from './proxy.js';
import {showRing} from './ring.js';
import {showServer, watchServer} from './server.js';
import {showSlowLog} from './slowlog.js';
import {askTimeline, showTimeline} from './timeline.js';

const status = new Feed(1000, () => ask('status'));
const timeline = new Feed(1000, askTimeline);
const history = new Feed(2000, () => ask('history'));
const members = new Feed(2000, () => ask('members'));
const drills = new Feed(3000, () => ask('drills'));

function draw() {
  showIncidents(status);
  const now = status.value;
  if (!now) return;
  const {name, member} = now.cluster;
  show(byId('identity'), `${now.version} · `, member ? `proxy ${member} in cluster ${name}` : location.host);
  const backends = now.pools.flatMap(pool => describeBackends(pool, now.incidents.active));
  showPools(now, history.value);
  showBackends(backends, now.incidents.now_ms);
  showServer(now, backends, timeline.value);
  showFleet(now);
  showRing(now, backends);
  showCluster(now, members);
  showTimeline(timeline.value);
  showMoves(now, status.heardMs);
  showDrills(now, drills);
  showKeys();
  showSlowLog();
}

// Answers that come together cause one drawing.
let timer = null;
function redraw() {
  timer ??= setTimeout(() => {
    timer = null;
    draw();
  }, 30);
}

addEventListener('redraw', redraw);
addEventListener('input', redraw);
watchToken();
watchServer();
for (const feed of [status, timeline, history, members, drills]) feed.refresh();
