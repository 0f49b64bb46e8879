// What several views show: ages, states with their icons, keys, causes of runs.

import { html } from './html.js';
import { live } from './live.js';
import { hasText, number, t } from './text.js';

// duration writes a duration in seconds as kubectl does: <0.1ms, 0.3ms, 212ms,
// 4.2s, 5s, 41s, 3m12s, 2h14m, 5d.
export function duration(seconds) {
  if (!(seconds > 0)) return '0s';
  if (seconds < 0.00005) return '<0.1ms';
  if (seconds < 0.00095) return `${(seconds * 1000).toFixed(1)}ms`;
  if (seconds < 0.9995) return `${Math.round(seconds * 1000)}ms`;
  if (seconds < 10 && !Number.isInteger(seconds)) {
    return `${(Math.floor(seconds * 10) / 10).toFixed(1)}s`;
  }

  const s = Math.floor(seconds);
  const m = Math.floor(s / 60);
  const h = Math.floor(m / 60);
  if (s < 100) return `${s}s`;
  if (h < 1) return `${m}m${s % 60}s`;
  return h < 48 ? `${h}h${m % 60}m` : `${Math.floor(h / 24)}d`;
}

// age and until measure by the time of the data. So they stand still when no
// data come.
export const age = (time, data) => duration((Date.parse(data.time) - Date.parse(time)) / 1000);
export const until = (time, data) =>
  duration(Math.ceil((Date.parse(time) - Date.parse(data.time)) / 1000));

// clock writes the time of day, and the date before it if that is not today.
export function clock(time) {
  const at = new Date(time);
  const pad = n => String(n).padStart(2, '0');

  const isToday = at.toDateString() === new Date().toDateString();
  const day = isToday ? '' : `${pad(at.getMonth() + 1)}-${pad(at.getDate())} `;
  return day + [at.getHours(), at.getMinutes(), at.getSeconds()].map(pad).join(':');
}

// rate writes a number per second: 0, 3.4, 1,200.
export function rate(n) {
  if (n < 0.005) return '0';
  if (n < 0.095) return n.toFixed(2);
  return n < 100 ? n.toFixed(1) : number(n);
}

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
  'not-ready': hourglass,
  abandoned: cross,
  unfinished: pause,
  'filter-failed': cross,
  'dry-run': dot,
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
  stopping: pause,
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
  'old-keys': hourglass,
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

// tones has the colours of unhealthy states. Red (bad) means that somebody has
// to act, and amber (warn) that the problem may go away by itself.
const tones = {
  'no-worker': 'bad',
  stale: 'bad',
  waiting: 'warn',
  abandoned: 'bad',
  unfinished: 'warn',
  'filter-failed': 'bad',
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

export function icon(name) {
  const path = html`<path d="${shapes[name] || shapes.warning}"/>`;
  return html`<svg class="icon ${solid.has(name) && 'solid'}" viewBox="0 0 16 16"
    aria-hidden="true">${path}</svg>`;
}

// soft shows content in the colour of secondary text.
export const soft = content => html`<span class="soft">${content}</span>`;

// note is a paragraph of secondary text.
export const note = content => html`<p class="soft">${content}</p>`;

// stateLabel is a state with its icon. A state that the page does not know is
// shown as the server calls it.
export const stateLabel = (state, text = displayName(state)) =>
  html`<span class="${tone(state)}">${icon(state)} ${text}</span>`;
export const displayName = state => (hasText(state) ? t(state) : state);

export const hasSucceeded = run => run?.outcome === 'succeeded' || run?.outcome === 'requeued';

// outcome is the result of a run in a word.
export function outcome(run) {
  if (run.outcome === 'not-ready' || run.outcome === 'dry-run') return stateLabel(run.outcome);
  if (hasSucceeded(run)) return stateLabel('done', t('succeeded'));
  if (run.outcome === 'interrupted') return stateLabel('stopped', t('interrupted'));
  return run.try ? stateLabel('failed', t('failedTry', { n: run.try })) : stateLabel('failed');
}

// splitID returns the parts of a key's id, CONTROLLER/NAMESPACE/NAME. The
// controller's name may have slashes.
export function splitID(id) {
  const parts = id.split('/');
  const name = parts.pop();
  const namespace = parts.pop();
  return { controller: parts.join('/'), namespace: namespace === '-' ? '' : namespace, name };
}

// title is a key as people write it: namespace/name.
export const title = id => namespacedName(splitID(id));

// qualifier tells a key from those of the same name in other controllers. It is
// the kind, or the controller's name if several have that kind, or '' if there
// is only one controller.
function qualifier(id) {
  const { controllers } = live.state;
  if (controllers.length < 2) return '';

  const kind = controllerOf(id)?.objectKind;
  const isUnique = kind && controllers.filter(c => c.objectKind === kind).length === 1;
  return isUnique ? kind : splitID(id).controller;
}

const controllerOf = id => live.state.controllers.find(c => c.name === splitID(id).controller);

// isLeaving tells whether a controller is stopping or has stopped.
export const isLeaving = c => c?.state === 'stopping' || c?.state === 'stopped';

// failedKeys counts the keys of a controller that have a failure.
export const failedKeys = c =>
  ['parked', 'failing', 'abandoned', 'filter-failed'].reduce(
    (sum, state) => sum + (c.keys[state] || 0),
    0,
  );

// qualifiedTitle is a title that names only one key: Service shop/web.
export const qualifiedTitle = id => `${qualifier(id)} ${title(id)}`.trimStart();

export const namespacedName = ({ namespace, name }) => (namespace ? `${namespace}/${name}` : name);

export const encodePath = path => path.split('/').map(encodeURIComponent).join('/');

// link returns the address of a view: its path, and filters that are set.
export function link(path, filters = {}) {
  const params = new URLSearchParams(Object.entries(filters).filter(([, value]) => value));
  const query = params.size ? `?${params}` : '';
  return `#/${encodePath(path)}${query}`;
}

export function keyLink(id) {
  const { namespace, name } = splitID(id);
  const prefix = namespace && soft(`${namespace}/`);
  const kind = qualifier(id) && html`<span class="soft qualifier">${qualifier(id)} </span>`;
  const href = link(`keys/${id}`);
  return html`<a href="${href}" title="${qualifiedTitle(id)}">${kind}${prefix}${name}</a>`;
}

// truncate fits a text into the available width. A Go error keeps its end,
// because the cause comes last.
export function truncate(text) {
  const at = text.lastIndexOf(': ');
  if (at < 24) return html`<span class="cut" title="${text}">${text}</span>`;

  const context = html`<span class="cut">${text.slice(0, at)}</span>`;
  const cause = html`<span class="cut">${text.slice(at)}</span>`;
  return html`<span class="ends" title="${text}">${context}${cause}</span>`;
}

// editOf returns the newest edit among the causes of a run, if there is one. With
// id, it returns only an edit of that key's own object.
export function editOf(run, id) {
  const isOwn = c => namespacedName(c) === title(id) && c.kind === controllerOf(id)?.objectKind;
  return run.causes?.findLast(c => c.edit && (!id || isOwn(c)));
}

// mainCause returns the cause that the line of a run shows. An edit tells more than
// the updates of a status that came before or after it.
export const mainCause = (run, id) => editOf(run, id) ?? editOf(run) ?? run.causes?.[0];

// causeSummary describes the cause of a run in one line.
export function causeSummary(cause) {
  if (!cause) return '';
  if (cause.diff?.length && !cause.read) return fieldChange(cause);
  if (cause.preceded) {
    return html`${soft(t('preceded'))} ${causeSummary({ ...cause, preceded: false })}`;
  }

  if (cause.type === 'retry' && cause.backoff) {
    return t('retryAfter', { age: duration(cause.backoff) });
  }
  if (cause.type === 'after' && cause.after) return t('afterPause', { age: duration(cause.after) });
  return cause.type === 'watch' || cause.kind ? change(cause) : displayName(cause.type);
}

// fieldChange shows the first changed field of a cause. If the line is too
// short, the old value and the beginning of the field's path give way.
function fieldChange({ kind, by, preceded, diff: [field] }) {
  const [older, newer] = [value(field.old), value(field.new)];
  const values = html`<span class="${older.length > 4 && 'cut old'}">${older}</span>
    <span class="cut new">→ ${newer}</span>`;
  const what = `${kind} ${field.path}`;

  return html`<span class="field-change">
    ${preceded && html`<span class="cut soft">${t('preceded')}</span>`}
    <span class="cut path" title="${what}"><bdi>${what}</bdi></span> ${newer.length < 80 && values}
    ${by && html`<span class="cut soft by" title="${by}">${by}</span>`}</span>`;
}

// change says what happened to an object, and who changed it if that is known.
export function change({ event, kind, name, by, read }) {
  let text = by ? 'changedBy' : 'changed';
  if (event === 'added') text = by ? 'createdBy' : 'created';
  if (event === 'deleted' || event === 'unselected') text = event;

  const what = t(text, { object: html`${kind} <b>${name}</b>`, who: html`<b>${by}</b>` });
  return read ? t('whichItReads', { change: what }) : what;
}

// errorText says why a request has failed. The browser's own message is left
// out, because it differs among browsers and names no cause.
export function errorText({ name, status, code, message }) {
  if (name === 'TimeoutError') return t('error.timeout');
  if (name === 'SyntaxError') return t('error.not-json');
  if (!status) return t('error.no-connection');
  if (hasText(`error.${code}`)) return t(`error.${code}`);
  return t(message ? 'error.refused' : 'error.status', { status: String(status), message });
}

// loopFacts says how often a key in a loop runs, and what has changed last.
export function loopFacts({ runs, field, by }) {
  const values = { n: runs, field: html`<code>${field}</code>`, by };
  if (!field) return t('loopRate', values);
  return t(by ? 'loopFieldBy' : 'loopField', values);
}

// isOnlyTerminating tells whether the controller has nothing to do for an
// object that is being deleted.
export const isOnlyTerminating = k => k.state === 'done' && k.terminating;

// acceptsRequeue is false for a key whose controller would refuse a requeue,
// unless that is only because a retry is under way, and will soon have ended.
export function acceptsRequeue(k) {
  const controller = controllerOf(k.id);
  const isInactive =
    isLeaving(controller) || ['not-started', 'standby'].includes(controller?.state);
  const isGone = k.absent && ['done', 'dry-run'].includes(k.state);
  const isBusy = k.stuck || (k.state === 'running' && !k.failing);
  const hasNoRun = ['elsewhere', 'abandoned', 'skipped', 'filter-failed', 'unfinished'].includes(
    k.state,
  );
  return !(isInactive || isGone || isBusy || hasNoRun);
}

// keyState is the state of a key in a word. A key that waits or runs after a
// failure keeps the tone of a failure.
export function keyState(k) {
  if (k.stuck) return stateLabel('stuck');
  if (isOnlyTerminating(k)) return stateLabel('terminating');
  if (k.failing && !tone(k.state)) return html`<span class="warn">${stateLabel(k.state)}</span>`;
  return stateLabel(k.state);
}

// roughDuration writes an expected wait, without the digits that nobody can
// know.
export const roughDuration = seconds =>
  duration(seconds < 100 ? Math.ceil(seconds) : Math.round(seconds / 10) * 10);

// value writes a value of a diff; what was not there is –.
export function value(v) {
  if (v === undefined) return '–';
  return typeof v === 'string' ? v : JSON.stringify(v);
}

// cell is a table cell for a number. It carries the name of its column, which a
// phone shows before the number.
export function cell(column, content) {
  const hasContent = content !== undefined && content !== '';
  return html`<td class="num c-${column}" data-label="${hasContent && t(column)}">${content}</td>`;
}
