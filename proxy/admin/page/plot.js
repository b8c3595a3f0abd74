// A plot over time, with both axes. While the pointer is on a plot, all plots tell their values at
// that time. The picture stretches, so the labels are ordinary text around it.
import {h} from './dom.js';
import {bytes, count, latency, time} from './words.js';

const short = new Intl.NumberFormat('en', {notation: 'compact', maximumSignificantDigits: 3});

/** `least` is the lowest end of the axis. An axis ends at a round multiple of a power of `base`. */
export const COUNT = {text: count, tick: short.format, least: 2, base: 1000};
export const LATENCY = {text: latency, tick: latency, least: 100, base: 1000};
export const BYTES = {text: bytes, tick: bytes, least: 2, base: 1024};

let pointer = null;  // its place in a plot, from 0 to 1

function point(place) {
  if (place === pointer) return;
  pointer = place;
  dispatchEvent(new Event('redraw'));
}

addEventListener('pointermove', ({target, clientX}) => {
  const box = target.closest?.('.canvas')?.getBoundingClientRect();
  point(box ? (clientX - box.left) / box.width : null);
});
document.documentElement.addEventListener('pointerleave', () => point(null));

/** Returns the time axis for data since `firstMs`: ten minutes, or fewer while the data is young. */
export function spanOf(firstMs, endMs) {
  const [minutes, tickSeconds] =
    [[1, 20], [2, 60], [5, 120]].find(([most]) => endMs - firstMs <= most * 60_000) ?? [10, 180];
  return {endMs, lengthMs: minutes * 60_000, tickMs: tickSeconds * 1000,
    words: `the last ${minutes === 1 ? 'minute' : `${minutes} minutes`}`};
}

function topOf(highest, {least, base}) {
  const value = Math.max(highest, least);
  const unit = base ** Math.floor(Math.log(value) / Math.log(base));
  return unit * ([2, 4, 6, 10, 20, 30, 40, 60, 100, 200, 300, 400, 600].find(top => top * unit >= value) ?? base);
}

/** Returns the lists of neighbours that pass `test`. */
function runsOf(points, test) {
  const runs = [[]];
  for (const one of points) {
    if (test(one)) runs.at(-1).push(one);
    else if (runs.at(-1).length > 0) runs.push([]);
  }
  return runs.filter(run => run.length > 0);
}

/** `points` are {ms, value, missing}, the oldest first. A value of null is a gap, and `missing`
    counts the proxies that it lacks. `isBad` tells whether the highest value is a problem. */
export function plot({label, now, unit, points, span, isBad}) {
  const beginMs = span.endMs - span.lengthMs;
  const shown = points.filter(one => one.ms >= beginMs);
  const highest = Math.max(0, ...shown.map(one => one.value));
  const top = topOf(highest, unit);
  const x = ms => (100 * (ms - beginMs) / span.lengthMs).toFixed(2);
  const curve = run => run.map(one => `${x(one.ms)} ${(100 - 100 * one.value / top).toFixed(1)}`).join('L');
  const runs = runsOf(shown, one => one.value != null);
  const ticks = [];
  for (let ms = Math.ceil(beginMs / span.tickMs) * span.tickMs; ms <= span.endMs; ms += span.tickMs) ticks.push(ms);

  const distance = one => Math.abs(one.ms - beginMs - pointer * span.lengthMs);
  const chosen = pointer != null && shown.length > 0 && shown.reduce((a, b) => distance(b) < distance(a) ? b : a);
  const paths = {
    grid: ['M0 0H100M0 50H100', ...ticks.map(ms => `M${x(ms)} 0V106`)],
    partial: runsOf(shown, one => one.missing).map(run => `M${x(Math.max(beginMs, run[0].ms - 1000))} 0H${x(run.at(-1).ms)}`),
    area: runs.map(run => `M${x(run[0].ms)} 100L${curve(run)}V100z`),
    line: runs.map(run => `M${curve(run)}`),
    dots: runs.filter(run => run.length === 1).concat(chosen.value == null ? [] : [[chosen]]).map(run => `M${curve(run)}h.01`),
    cursor: chosen ? [`M${x(chosen.ms)} 0V100`] : []};
  return h('figure.plot', {class: isBad?.(highest) ? 'bad' : highest === 0 ? 'quiet' : null},
    h('figcaption', h('b', unit.text(chosen ? chosen.value : now)), h('span.soft.small', label),
      chosen ? h('span.soft.small.highest', `at ${time(chosen.ms).slice(-8)}`)
        : highest > 0 && h('span.soft.small.highest', `max ${unit.text(highest)}`)),
    h('div.y-axis', {'aria-hidden': 'true'}, [unit.tick(top), unit.tick(top / 2), '0'].map(text => h('span', text))),
    h('svg.canvas', {viewBox: '0 0 100 100', preserveAspectRatio: 'none', 'aria-hidden': 'true'},
      Object.entries(paths).map(([look, parts]) => h('path', {class: look, d: parts.join('')}))),
    h('div.x-axis', {'aria-hidden': 'true'}, ticks.filter(ms => x(ms) < 92).map(ms => h('span',
      {style: {left: `${x(ms)}%`}}, time(ms).slice(-8).slice(0, span.tickMs < 60_000 ? 8 : 5)))));
}

/** Returns the three plots of a pool or a server. `pointsOf` gets the name of a field of `stats`. */
export function trafficPlots(stats, pointsOf, span) {
  return [
    ['rate', 'requests/s', COUNT],
    ['error_rate', 'errors/s', COUNT, highest => highest > 0],
    ['p99_us', 'p99', LATENCY, highest => highest >= 1e6],
  ].map(([name, label, unit, isBad]) => plot({label, now: stats?.[name], unit, points: pointsOf(name), span, isBad}));
}

export const partialLegend = () => h('span.legend', 'a proxy was missing');
