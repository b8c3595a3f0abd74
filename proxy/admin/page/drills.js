// The drill that runs, with the button that stops it, and the drills of the past.
import {byId, h, show} from './dom.js';
import {Limit, command, note, state, table} from './pieces.js';
import {ask, token} from './proxy.js';
import {length, time} from './words.js';

const VERDICTS = {passed: 'well', failed: 'down'};
const limit = new Limit(6);
let stopping = {number: 0, text: ''};

async function stop(number) {
  const tell = text => {
    stopping = {number, text};
    dispatchEvent(new Event('redraw'));
  };
  tell('Stopping …');
  try {
    await ask('drill', {body: {do: 'stop', by: 'the admin page'}, secret: token.get()});
  } catch (error) {
    tell(`The drill may still run: ${error.message}.`);
  }
}

/** Opens the form for the token. */
export function unlockButton(label) {
  const onclick = () => {
    byId('lock').open = true;
    byId('token').focus();
  };
  return h('button', {type: 'button', onclick}, label);
}

function running(drill) {
  return h('div.drill',
    h('div',
      h('p', h('b', `Drill ${drill.number} is running`), `: ${drill.title} `,
        h('span.soft', `by ${drill.by}, since ${time(drill.began_ms)}`)),
      h('ul', drill.faults.map(
        fault => h('li', fault.text, h('span.soft', ` · ends in ${length(fault.left_ms)}`)))),
      drill.faults.length === 0 && note('No fault is active now.'),
      stopping.number === drill.number && h('p', {role: 'status'}, stopping.text)),
    h('p.controls', token.get()
      ? h('button.stop', {type: 'button', onclick: () => stop(drill.number)}, 'Stop the drill')
      : [command('quorate drill stop'), unlockButton('Enter the token to stop it here')]));
}

export function showDrills({drill}, past) {
  show(byId('running'), drill && running(drill));
  const all = (past.value?.drills ?? []).filter(one => one.number !== drill?.number);
  const rowOf = (one, verdict, title) => ({
    key: one.number,
    cells: [one.number, [title, h('p.soft.small', `${time(one.began_ms)} by ${one.by}`)], verdict]});
  const rows = limit.take(all).map(one => rowOf(
    one, state(VERDICTS[one.verdict] ?? 'degraded', one.verdict),
    h('a', {href: `drills/${Number(one.number)}.html`}, one.title)));
  if (drill) rows.unshift(rowOf(drill, state('idle', 'running'), drill.title));
  show(byId('drills-view'),
    rows.length > 0 ? table(['#', 'Drill', 'Verdict'], rows)
      : past.value && note('No drill has run yet. This shows the plan for one: ',
        command('quorate drill backend ADDRESS --dead --for 30s --dry-run')),
    limit.button(all.length - limit.most));
}
