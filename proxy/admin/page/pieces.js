// Small elements that several views use.
import {h} from './dom.js';

/** `level` is "well", "degraded", "down" or "idle". */
export const mark = level => h('i.mark', {class: level});
export const state = (level, word) => h('span.state', {class: level}, mark(level), word);
export const note = (...text) => h('p.soft', {key: 'note'}, text);
/** A line breaks between the words of a command, and not at the hyphens of an option. */
export const command = text => h('code.command', text.split(' ').map((word, i) => [i > 0 && ' ', h('span', word)]));

export function bar(share) {
  const width = `${(100 * Math.min(1, Math.max(0, share))).toFixed(1)}%`;
  return h('span.bar', {'aria-hidden': 'true'}, h('span', {style: {width}}));
}

/** A heading that begins with "#" belongs to a column of numbers. `rows` are {key, cells}. */
export function table(headings, rows) {
  const classOf = column => headings[column].startsWith('#') ? 'number' : null;
  return h('table',
    h('thead', h('tr', headings.map(
      (text, i) => h('th', {scope: 'col', class: classOf(i)}, text.replace('#', ''))))),
    h('tbody', rows.map(({key, cells}) => h('tr', {key}, cells.map(
      (cell, i) => h('td', {class: classOf(i)}, cell))))));
}

/** Limits a long list. Its button shows more, and at the end of the list less again. */
export class Limit {
  constructor(first) {
    this.first = this.most = first;
  }

  take(list) {
    return list.slice(0, this.most);
  }

  button(hidden) {
    if (hidden <= 0 && this.most === this.first) return null;
    const onclick = () => {
      this.most = hidden > 0 ? this.most * 3 : this.first;
      dispatchEvent(new Event('redraw'));
    };
    return h('button.more', {type: 'button', onclick},
      hidden > 0 ? `Show more (${hidden.toLocaleString('en')} not shown)` : 'Show less');
  }
}
