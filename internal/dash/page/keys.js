// The list of keys. The server filters, sorts and pages it; the address of the
// page has the same parameters.

import { html } from './html.js';
import { number, t } from './text.js';
import {
  acceptsRequeue,
  age,
  causeSummary,
  cell,
  displayName,
  duration,
  icon,
  isOnlyTerminating,
  keyLink,
  keyState,
  link,
  qualifiedTitle,
  roughDuration,
  soft,
  truncate,
  until,
} from './parts.js';
import { isHeld, pausedLabel } from './hold.js';

export const pageSize = 50;
export const maxRequeued = 500; // by one click; the server has no larger pages
const states = [
  'stuck',
  'failing',
  'running',
  'queued',
  'unreconciled',
  'outdated',
  'retrying',
  'parked',
  'abandoned',
  'filter-failed',
  'unfinished',
  'not-ready',
  'waiting',
  'missing-object',
  'scheduled',
  'done',
  'dry-run',
  'skipped',
  'elsewhere',
];

// picked holds the ids of the keys whose boxes are checked. It never has one
// that is not on the page, because nobody could see that it is requeued.
export const picked = new Set();

export const pickedKeys = () => shown.rows.filter(k => picked.has(k.id));

// keysURL returns the address of the data behind the list.
export const keysURL = ({ from, ...filters }) =>
  `api/keys?${new URLSearchParams({ ...filters, limit: pageSize })}`;

// keysView shows the response from a URL. The filters may be newer than the
// response.
export function keysView({ data, url }, filters, state, mayRequeue) {
  const rows = updateRows(data.keys, url);
  const list = rows.length
    ? [table(rows, data, filters, mayRequeue), pagination(data, filters)]
    : emptyList(data, filters, state);

  const controllers = state.controllers.map(c => c.name);
  const isCurrent = url === keysURL(filters);
  const action = mayRequeue ? isCurrent && requeueButton(data, filters) : readOnlyHint(state);
  const hasLeases = state.controllers.some(c => c.leases);
  const chips = ['', ...states]
    .filter(name => name !== 'elsewhere' || hasLeases)
    .map(name => chip(name, data, filters));

  return html`<h1 class="hidden" tabindex="-1">${t('keys')}</h1>
    <div class="filters row">
      <input type="search" data-filter="q" placeholder="${t('search')}" aria-label="${t('search')}">
      ${dropdown('namespace', t('allNamespaces'), data.namespaces, filters)}
      ${dropdown('kind', t('allKinds'), data.kinds, filters)}
      ${dropdown('controller', t('allControllers'), controllers, filters)}
      <span class="push">${action}</span></div>
    <nav class="chips" aria-label="${t('state')}">${chips}</nav>
    ${filters.failure && failureFilter(filters)}
    ${list}`;
}

// failureFilter says that the list has only the keys of one line of the overview.
function failureFilter(filters) {
  const href = link('keys', firstPage({ ...filters, failure: '' }));
  return html`<p class="soft failure">${t('oneFailure')} <a href="${href}">${t('anyFailure')}</a></p>`;
}

function emptyList(data, filters, { controllers }) {
  const message = (text, more) => html`<p class="empty">${t(text)} ${more}</p>`;
  const linkTo = (text, filters) => html`<a href="${link('keys', filters)}">${t(text)}</a>`;

  if (data.matched) return message('noMoreKeys', linkTo('firstPage', firstPage(filters)));
  if (data.total) return message('noMatch', linkTo('clear'));

  const mayLackWrapper = controllers.every(c => c.foreignQueue);
  return message('noKeys', mayLackWrapper && t('needsWrapper'));
}

function readOnlyHint(state) {
  if (state.actions?.length) return '';

  const flag = html`<code>--dash-actions</code>`;
  const option = html`<code>dash.Options.Actions</code>`;
  return soft(t('readOnly', { flag, option }));
}

// dropdown is a list of values to filter by. The one that is chosen is there
// even if no key has it any more.
function dropdown(name, all, known, filters) {
  // Go encodes a nil slice as null.
  const values = known ?? [];
  const chosen = filters[name];
  const options = chosen && !values.includes(chosen) ? [chosen, ...values] : values;

  return html`<select data-filter="${name}" aria-label="${all}"><option value="">${all}</option>
    ${options.map(v => html`<option value="${v}">${v}</option>`)}</select>`;
}

function chip(state, { counts }, filters) {
  const n = state ? counts[state] || 0 : countKeys(counts);
  const isChosen = (filters.state || '') === state;
  const repeatsRetrying = state === 'failing' && n === counts.retrying;
  const isUseful = n && !repeatsRetrying;
  if (!isUseful && !isChosen) return '';

  const href = link('keys', firstPage({ ...filters, state }));
  return html`<a href="${href}" ${isChosen && html`aria-current="true"`}>
    ${state && icon(state)}${state ? displayName(state) : t('all')} <span>${number(n)}</span></a>`;
}

function countKeys(counts) {
  // A key that fails, is stuck or misses an object also has a state, so it
  // would be counted twice.
  const byState = { ...counts, failing: 0, stuck: 0, 'missing-object': 0 };
  return Object.values(byState).reduce((sum, n) => sum + n, 0);
}

// firstPage returns filters for the beginning of the list.
export const firstPage = ({ after, from, ...filters }) => filters;

// requeueButton requeues the checked keys. If none is checked and the filter
// selects failed keys, it requeues those that match.
function requeueButton(data, filters) {
  const failed = filters.failure || /^(parked|retrying|failing)$/.test(filters.state);
  const offersAll = failed && data.keys.some(acceptsRequeue);
  const n = picked.size || (offersAll && Math.min(data.matched, maxRequeued));
  return (
    n > 0 &&
    html`<button data-do="${picked.size ? 'requeuePicked' : 'requeueAll'}"
    data-filters="${new URLSearchParams(firstPage(filters))}">${t('requeueN', { n })}</button>`
  );
}

function table(rows, data, filters, mayRequeue) {
  const sortable = (column, classes) => sortableHeader(column, classes, filters);
  const selectAll = mayRequeue && rows.some(isSelectable) && checkbox('*', t('selectAll'));
  const reasonHeading = isHeld() ? pausedLabel(rows.filter(k => k.isNew).length) : t('reason');
  const ageAndKey = [sortable('age', 'c-age num'), sortable('key', 'c-key')];
  const figures = ['tries', 'duration', 'next'].map(column =>
    sortable(column, `c-num c-${column} num`),
  );

  return html`<table class="keys cards"><thead><tr>
      <td class="c-pick">${selectAll}</td><th class="c-state">${t('state')}</th>${ageAndKey}
      <th class="c-kind">${t('kind')}</th><th class="cut">${reasonHeading}</th>${figures}</tr></thead>
    <tbody data-holds>${rows.map(k => row(k, data, mayRequeue))}</tbody></table>`;
}

function sortableHeader(column, classes, filters) {
  const isSorted = filters.sort === column;
  const direction = filters.desc ? 'descending' : 'ascending';
  const arrow = isSorted && (filters.desc ? ' ↑' : ' ↓');
  return html`<th class="${classes}" aria-sort="${isSorted ? direction : 'none'}">
    <button class="plain" data-do="sort" data-by="${column}">${t(column)}${arrow}</button></th>`;
}

const checkbox = (id, label) =>
  html`<input type="checkbox" data-pick="${id}" aria-label="${label}">`;

const isSelectable = k => !k.left && acceptsRequeue(k);

function row(k, data, mayRequeue) {
  const label = t('select', { key: qualifiedTitle(k.id) });
  const box = mayRequeue && isSelectable(k) && checkbox(k.id, label);
  const hasAge = !k.left && !isOnlyTerminating(k) && k.since;
  const why = k.error ? truncate(k.error) : html`<span class="soft cut">${reason(k)}</span>`;
  const figures = [
    cell('tries', k.tries || ''),
    cell('duration', k.duration && duration(k.duration)),
    cell('next', nextRun(k, data)),
  ];

  return html`<tr data-key="${k.id}">
    <td class="c-pick">${box}</td>
    <td class="c-state">${k.left ? soft(t('left')) : keyState(k)}</td>
    ${cell('age', hasAge && age(k.since, data))}
    <td class="c-key name cut">${keyLink(k.id)}</td><td class="c-kind soft">${k.kind}</td>
    <td class="wide">${why}</td>
    ${figures}</tr>`;
}

function reason(k) {
  if (k.holder) return t('heldBy', k);
  if (k.missingObject) return t('doesNotExist', k);
  return causeSummary(k.cause);
}

function nextRun(k, data) {
  if (k.limited) return t('limited');
  if (k.wait) return `≈ ${roughDuration(k.wait)}`;
  return k.next && until(k.next, data);
}

function pagination(data, filters) {
  const from = Number(filters.from) || 0;
  if (!data.next && !from) return '';

  const to = from + data.keys.length;
  const nextURL = link('keys', { ...filters, after: data.next, from: String(to) });
  const nextSize = Math.max(1, Math.min(pageSize, data.matched - to));

  return html`<nav class="pages row" aria-label="${t('keys')}">
    ${soft(t('range', { from: from + 1, to, all: data.matched }))}
    ${from > 0 && html`<a href="${link('keys', firstPage(filters))}">${t('firstPage')}</a>`}
    ${data.next && html`<a href="${nextURL}"> ${t('nextPage', { n: nextSize })}</a>`}</nav>`;
}

let shown = { url: '', rows: [] }; // the rows as they stand on the page

// updateRows remembers and returns the rows to show for the keys from a URL.
// While the list is held, its rows keep their positions, and new ones go to its end.
function updateRows(keys, url) {
  let rows = keys;
  if (shown.url === url && isHeld()) {
    const current = new Map(keys.map(k => [k.id, k]));
    const previous = new Set(shown.rows.map(k => k.id));
    const kept = shown.rows.map(k =>
      current.has(k.id) ? { ...current.get(k.id), isNew: k.isNew } : { ...k, left: true },
    );
    const added = keys.filter(k => !previous.has(k.id)).map(k => ({ ...k, isNew: true }));
    rows = [...kept, ...added];
  }

  shown = { url, rows };
  for (const id of picked) {
    if (!rows.some(k => k.id === id && isSelectable(k))) picked.delete(id);
  }
  return rows;
}

// syncFields sets the fields to what the address says.
export function syncFields(filters) {
  for (const field of document.querySelectorAll('[data-filter]')) {
    // Setting the same value again would disturb somebody who is typing or choosing.
    const value = filters[field.dataset.filter] || '';
    if (field.value !== value) field.value = value;
  }

  const [all, ...boxes] = document.querySelectorAll('[data-pick]');
  for (const box of boxes) box.checked = picked.has(box.dataset.pick);
  if (all) {
    all.checked = picked.size > 0 && picked.size === boxes.length;
    all.indeterminate = picked.size > 0 && !all.checked;
  }
}
