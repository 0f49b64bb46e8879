// What several views show: ages, states with their icons, keys, causes of runs.

import { html } from './html.js';
import { has, number, t } from './text.js';

// span writes a duration in seconds as kubectl does: <0.1ms, 0.3ms, 212ms, 4.2s, 5s, 41s, 3m12s, 2h14m, 5d.
export function span(seconds) {
  if (!(seconds > 0)) return '0s';
  if (seconds < 0.00005) return '<0.1ms';
  if (seconds < 0.00095) return `${(seconds * 1000).toFixed(1)}ms`;
  if (seconds < 0.9995) return `${Math.round(seconds * 1000)}ms`;
  if (seconds < 10 && !Number.isInteger(seconds))
    return `${(Math.floor(seconds * 10) / 10).toFixed(1)}s`;
  const s = Math.floor(seconds),
    m = Math.floor(s / 60),
    h = Math.floor(m / 60);
  if (s < 100) return `${s}s`;
  if (h < 1) return `${m}m${s % 60}s`;
  return h < 48 ? `${h}h${m % 60}m` : `${Math.floor(h / 24)}d`;
}

// age and until measure by the time of the data. So they stand still when no data come.
export const age = (time, data) => span((Date.parse(data.time) - Date.parse(time)) / 1000);
export const until = (time, data) =>
  span(Math.ceil((Date.parse(time) - Date.parse(data.time)) / 1000));

// clock writes the time of day, and the date before it if that is not today.
export function clock(time) {
  const at = new Date(time),
    two = n => String(n).padStart(2, '0');
  const day =
    at.toDateString() === new Date().toDateString()
      ? ''
      : `${two(at.getMonth() + 1)}-${two(at.getDate())} `;
  return day + [at.getHours(), at.getMinutes(), at.getSeconds()].map(two).join(':');
}

// rate writes a number per second: 0, 3.4, 1,200.
export const rate = n =>
  n < 0.005 ? '0' : n < 0.095 ? n.toFixed(2) : n < 100 ? n.toFixed(1) : number(n);

// size writes a number of bytes: 12 KiB, 14.1 MiB.
export const size = bytes =>
  bytes < 1024 * 1024 ? `${Math.ceil(bytes / 1024)} KiB` : `${number(bytes / 1024 / 1024, 1)} MiB`;

const circle = 'M8 2.5a5.5 5.5 0 1 0 .01 0';
const check = 'M3.5 8.5l3 3 6-7';
const cross = 'M4 4l8 8M12 4l-8 8';
const dot = 'M8 6.5a1.5 1.5 0 1 0 .01 0';
const hourglass = 'M4.5 2.5h7L4.5 13.5h7z';
const loop = 'M8 8C6 5 2.5 5 2.5 8S6 11 8 8s5.5-3 5.5 0S10 11 8 8';
const download = 'M8 2.5v8M5 7.5l3 3 3-3M3.5 13.5h9';
const arrow = 'M2.5 8h10M9 4.5L12.5 8 9 11.5';
const pause = 'M5.5 4v8M10.5 4v8';
const shapes = {
  running: 'M5 3.5v9l7-4.5z',
  queued: 'M3 4.5h10M3 8h10M3 11.5h10',
  retrying: 'M12.6 6A5 5 0 1 0 13 8.6M13 3v3.2H9.8',
  parked: 'M4 4h8v8H4z',
  scheduled: `${circle}M8 5v3.2l2 1.2`,
  waiting: hourglass,
  terminating: hourglass,
  done: check,
  skipped: `${circle}M4.2 4.2l7.6 7.6`,
  optional: dot,
  unreconciled: dot,
  outdated: dot,
  working: arrow,
  unobserved: dot,
  failed: cross,
  failing: cross,
  toCome: dot,
  watching: check,
  listing: download,
  stopped: pause,
  forbidden: `${circle}M5 8h6`,
  silent: 'M1.5 8h3M11.5 8h3M6 6l4 4M10 6l-4 4',
  idle: dot,
  standby: pause,
  elsewhere: arrow,
  'keeping-up': check,
  behind: 'M2.5 12l4-3.5 2.5 2L13.5 4M13.5 8V4h-4',
  'catching-up': 'M2.5 4l4 3.5 2.5-2 4.5 6.5M13.5 8v4h-4',
  backlog: 'M3 4.5h10M3 8h10M3 11.5h10',
  'all-busy': hourglass,
  slow: hourglass,
  starting: download,
  'not-elected': pause,
  'taking-over': arrow,
  'missing-object': `${circle}M6.5 6.5a1.5 1.5 0 1 1 1.5 2M8 11v.01`,
  'not-started': `${circle}M5 8h6`,
  loop,
  looping: loop,
  changing: loop,
  frequent: loop,
  warning: 'M8 2.5l6 11H2zM8 6.5v3M8 11.5v.01',
  live: 'M8 5a3 3 0 1 0 .01 0',
  theme: `${circle}M8 2.5v11M10.5 4v8M13 6.5v3`,
};
const solid = new Set(['running', 'parked', 'live']);

// tones of what is not well. Red: somebody has to act. Amber: it may heal by itself.
const tones = {
  'no-worker': 'bad',
  stale: 'bad',
  waiting: 'warn',
  abandoned: 'bad',
  'all-stuck': 'bad',
  fight: 'warn',
  'lease-unusable': 'warn',
  parked: 'bad',
  failed: 'bad',
  forbidden: 'bad',
  unauthorized: 'bad',
  missing: 'bad',
  silent: 'bad',
  unreachable: 'bad',
  'server-error': 'bad',
  undecodable: 'bad',
  panic: 'bad',
  stuck: 'bad',
  failing: 'warn',
  'not-started': 'bad',
  retrying: 'warn',
  throttled: 'warn',
  loop: 'warn',
  behind: 'warn',
  overrun: 'warn',
};
export const tone = state => tones[state];

export const icon =
  name => html`<svg class="icon ${solid.has(name) && 'solid'}" viewBox="0 0 16 16" aria-hidden="true"><path
  d="${shapes[name] || shapes.warning}"/></svg>`;

// word is a state with its icon. A state that the page does not know is shown as the server calls it.
export const word = (state, text = name(state)) =>
  html`<span class="${tone(state)}">${icon(state)} ${text}</span>`;
export const name = state => (has(state) ? t(state) : state);

// outcome is the result of a run in a word.
export const outcome = run =>
  !run.error
    ? word('done', t('succeeded'))
    : run.outcome === 'interrupted'
      ? word('stopped', t('interrupted'))
      : run.try
        ? word('failed', t('failedTry', { n: run.try }))
        : word('failed');

// split returns the parts of a key's id, CONTROLLER/NAMESPACE/NAME. The controller's name may have slashes.
export function split(id) {
  const parts = id.split('/'),
    name = parts.pop(),
    namespace = parts.pop();
  return { controller: parts.join('/'), namespace: namespace === '-' ? '' : namespace, name };
}

// title is a key as people write it: namespace/name.
export function title(id) {
  const { namespace, name } = split(id);
  return namespace ? `${namespace}/${name}` : name;
}

// link returns the address of a view: its path, and filters that are set.
export function link(path, filters = {}) {
  const set = new URLSearchParams(Object.entries(filters).filter(([, value]) => value));
  return `#/${path.split('/').map(encodeURIComponent).join('/')}${set.size ? `?${set}` : ''}`;
}

export function keyLink(id) {
  const { namespace, name } = split(id);
  return html`<a href="${link(`keys/${id}`)}" title="${title(id)}">${namespace && html`<span class="soft">${namespace}/</span>`}${name}</a>`;
}

// cut shortens a text to the width that there is. An error of Go keeps its end, since the cause comes last.
export function cut(text) {
  const at = text.lastIndexOf(': ');
  if (at < 24) return html`<span class="cut" title="${text}">${text}</span>`;
  return html`<span class="ends" title="${text}"><span class="cut">${text.slice(0, at)}</span><span class="cut">${text.slice(at)}</span></span>`;
}

// because tells a cause of a run in one line.
export function because(cause) {
  if (!cause) return '';
  if (cause.preceded)
    return html`<span class="soft">${t('preceded')}</span> ${because({ ...cause, preceded: false })}`;
  if (cause.diff?.length && !cause.read) {
    const [{ path, old, new: now }] = cause.diff,
      values = `${value(old)} → ${value(now)}`;
    return html`${cause.kind} ${path} ${values.length < 80 && values} <span class="soft">${cause.by}</span>`;
  }
  if (cause.type === 'retry' && cause.backoff) return t('retryAfter', { age: span(cause.backoff) });
  if (cause.type === 'after' && cause.after) return t('afterPause', { age: span(cause.after) });
  return cause.type === 'watch' || cause.kind ? change(cause) : name(cause.type);
}

// change says what happened to an object, and who changed it if that is known.
export function change({ event, kind, name, by, read }) {
  const text =
    event === 'added'
      ? 'created'
      : event === 'deleted' || event === 'unselected'
        ? event
        : by
          ? 'changedBy'
          : 'changed';
  const what = t(text, { object: html`${kind} <b>${name}</b>`, who: html`<b>${by}</b>` });
  return read ? t('whichItReads', { change: what }) : what;
}

// loopFacts says how often a key in a loop runs, and what has changed last.
export const loopFacts = ({ runs, field, by }) =>
  t(!field ? 'loopRate' : by ? 'loopFieldBy' : 'loopField', {
    n: runs,
    field: html`<code>${field}</code>`,
    by,
  });

// isOnlyTerminating tells whether the controller has nothing to do for an object that is being deleted.
export const isOnlyTerminating = k => k.state === 'done' && k.terminating;

// keyState is the state of a key in a word. A key that waits or runs after a failure keeps the tone of a failure.
export const keyState = k =>
  k.stuck
    ? word('stuck')
    : isOnlyTerminating(k)
      ? word('terminating')
      : k.failing && !tone(k.state)
        ? html`<span class="warn">${word(k.state)}</span>`
        : word(k.state);

// about writes an expected wait, without the digits that nobody can know.
export const about = seconds =>
  span(seconds < 100 ? Math.ceil(seconds) : Math.round(seconds / 10) * 10);

// value writes a value of a diff; what was not there is –.
export const value = v => (v === undefined ? '–' : typeof v === 'string' ? v : JSON.stringify(v));

// number cells carry the name of their column, which a phone shows before them.
export const cell = (column, content) =>
  html`<td class="num c-${column}" data-label="${content !== undefined && content !== '' && t(column)}">${content}</td>`;
