// The timeline: what this proxy has seen, newest first.
import {byId, h, show} from './dom.js';
import {Limit, mark, note} from './pieces.js';
import {ask} from './proxy.js';
import {time} from './words.js';

const MAX_EVENTS = 1000;
const OVERLAP_MS = 30_000;  // the proxy may add an event with a time in the recent past
const LEVELS = {error: 'down', warn: 'degraded', info: 'idle'};
const GOOD_NEWS = new Set(['in_use', 'member_up', 'incident_ended']);
const limit = new Limit(10);

/** Returns the timeline after `last`, for which only the newest events are fetched. */
export async function askTimeline(last) {
  const since = last ? last.now_ms - OVERLAP_MS : 0;
  const {now_ms, events} = await ask(`timeline?since_ms=${since}`);
  const older = last?.events.filter(one => one.time_ms < since) ?? [];
  return {now_ms, events: older.concat(events).slice(-MAX_EVENTS)};
}

export function eventList(events) {
  return h('ol', events.map(one => h('li.event', {key: `${one.time_ms} ${one.text}`},
    h('span.soft.small', time(one.time_ms)),
    mark(GOOD_NEWS.has(one.kind) ? 'well' : LEVELS[one.level]),
    h('span', one.text))));
}

export function showTimeline(timeline) {
  if (!timeline) return;
  const events = [...timeline.events].reverse();
  show(byId('timeline-view'),
    events.length === 0 && note('Nothing has happened since this proxy started.'),
    eventList(limit.take(events)),
    limit.button(events.length - limit.most));
}
