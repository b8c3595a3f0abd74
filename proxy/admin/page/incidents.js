// The top of the page: the sentence with which `quorate status` begins, and the incidents.
import {byId, h, show} from './dom.js';
import {Limit, command, mark} from './pieces.js';
import {length, time} from './words.js';

const limit = new Limit(3);

function advice({next, command: line}) {
  if (!next) return null;
  const endsWithCommand = line && next.endsWith(line);
  return h('p.detail.next', h('span.soft', 'Next: '),
    endsWithCommand ? [next.slice(0, -line.length), command(line)] : next);
}

/** The sentence has already told the first incident. */
function incident(one, isFirst, nowMs) {
  const lasts = `${length(nowMs - one.since_ms)}${one.drill ? `, caused by drill ${one.drill}` : ''}`;
  return h('li', {key: one.id},
    isFirst ? h('p.soft.detail', `For ${lasts}.`)
      : h('p', mark(one.severity), h('b', one.subject), ` ${one.what}: ${one.why} `,
        h('span.soft', `since ${time(one.since_ms)}, for ${lasts}`)),
    h('ul.detail', one.details.map(line => h('li', line.replaceAll(/ {2,}/g, ' · ')))),
    advice(one));
}

function showSentence(level, sentence) {
  byId('health').className = `card ${level}`;
  const [, what, why] = sentence.match(/^(.*?)(: .*)?$/s);
  show(byId('sentence'), mark(level), h('span', what, h('span.why', why)));
  const title = `${sentence} · quorate`;
  if (document.title !== title) document.title = title;
  const icon = `page/${level}.svg`;
  // A proxy that does not answer cannot send an icon.
  if (level !== 'idle' && byId('icon').getAttribute('href') !== icon) byId('icon').href = icon;
}

export function showIncidents(feed) {
  const isOld = feed.problem !== null;
  document.body.classList.toggle('old', isOld);
  byId('old').hidden = !isOld || !feed.value;
  if (isOld) {
    showSentence('idle', 'The proxy does not answer');
    show(byId('old'), mark('down'), `Old data: the proxy last answered at ${time(feed.heardMs)} UTC, ` +
      `${length(Date.now() - feed.heardMs)} ago.`);
    show(byId('incidents'),
      h('p', `${location.host}: ${feed.problem}. The page keeps asking.`),
      feed.value && h('p.soft', `Its last answer was: ${feed.value.incidents.headline}`));
    return;
  }
  if (!feed.value) return;
  const {state, headline, active: incidents, now_ms: nowMs} = feed.value.incidents;
  showSentence(state, headline);
  show(byId('incidents'),
    incidents.length > 0 && h('ul', limit.take(incidents).map((one, i) => incident(one, i === 0, nowMs))),
    incidents.length > 0 && limit.button(incidents.length - limit.most));
}
