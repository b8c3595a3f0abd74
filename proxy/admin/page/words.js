// Numbers and times as text. A value that is not known is a dash.

const NONE = '–';
const DAY_MS = 86_400_000;
const whole = new Intl.NumberFormat('en', {maximumFractionDigits: 0});
const brief = new Intl.NumberFormat('en', {maximumSignificantDigits: 2});
const clock = new Intl.DateTimeFormat('en-GB', {timeStyle: 'medium', timeZone: 'UTC'});
const calendar = new Intl.DateTimeFormat('en-GB', {day: 'numeric', month: 'short', timeZone: 'UTC'});

export const count = value => value == null ? NONE : (value < 10 ? brief : whole).format(value);
export const counted = (value, thing) => `${count(value)} ${thing}${value === 1 ? '' : 's'}`;
export const percent = share => `${(100 * share).toFixed(share > 0 && share < 0.01 ? 2 : 1)} %`;

export function latency(microseconds) {
  if (!microseconds) return NONE;
  return microseconds < 1e6 ? `${count(microseconds / 1e3)} ms` : `${count(microseconds / 1e6)} s`;
}

export function length(milliseconds) {
  const seconds = Math.max(0, Math.round(milliseconds / 1000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 172800) return `${Math.floor(seconds / 3600)} h`;
  return `${Math.floor(seconds / 86400)} days`;
}

export function bytes(value) {
  if (value == null) return NONE;
  if (value < 1024) return `${value} B`;
  if (value < 2 ** 20) return `${count(value / 1024)} KiB`;
  return value < 2 ** 30 ? `${count(value / 2 ** 20)} MiB` : `${count(value / 2 ** 30)} GiB`;
}

/** Returns "14:00:03", with the day if that is not today. Times are in UTC, as in the log. */
export function time(unixMs) {
  const date = new Date(unixMs);
  if (Number.isNaN(date.getTime())) return NONE;
  const isToday = Math.floor(unixMs / DAY_MS) === Math.floor(Date.now() / DAY_MS);
  return (isToday ? '' : `${calendar.format(date)} `) + clock.format(date);
}
