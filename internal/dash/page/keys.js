// The list of keys. The server filters, sorts and pages it; the address of the page has the same parameters.

import { html } from './html.js';
import { number, t } from './text.js';
import {
  about,
  age,
  because,
  cell,
  cut,
  icon,
  isOnlyTerminating,
  keyLink,
  keyState,
  link,
  name,
  span,
  title,
  until,
} from './parts.js';

export const pageSize = 50;
const states = [
  'failing',
  'running',
  'queued',
  'unreconciled',
  'outdated',
  'retrying',
  'parked',
  'waiting',
  'missing-object',
  'scheduled',
  'done',
  'skipped',
  'elsewhere',
];

export const picked = new Map(); // the states of keys whose boxes are checked, by id

// keysURL returns the address of the data behind the list.
export const keysURL = ({ from, ...filters }) =>
  `api/keys?${new URLSearchParams({ ...filters, limit: pageSize })}`;

// keysView shows the answer from a url. The filters may be newer than that.
export function keysView({ data, url }, filters, state, mayRequeue) {
  const rows = inPlace(data.keys, url);
  return html`<h1 class="hidden" tabindex="-1">${t('keys')}</h1>
    <div class="filters row">
      <input type="search" data-filter="q" placeholder="${t('search')}" aria-label="${t('search')}">
      ${choice('namespace', t('allNamespaces'), data.namespaces, filters)}
      ${choice('kind', t('allKinds'), data.kinds, filters)}
      ${choice(
        'controller',
        t('allControllers'),
        state.controllers.map(c => c.name),
        filters,
      )}
      <span class="push">${
        mayRequeue
          ? requeueButton(data, filters)
          : !state.actions?.length &&
            html`<span class="soft">${t('readOnly', { flag: html`<code>--dash-actions</code>`, option: html`<code>dash.Options.Actions</code>` })}</span>`
      }</span></div>
    <nav class="chips" aria-label="${t('state')}">${['', ...states]
      .filter(name => name !== 'elsewhere' || state.controllers.some(c => c.leases))
      .map(name => chip(name, data, filters))}</nav>
    ${
      rows.length
        ? html`${table(rows, data, filters, mayRequeue)}${pages(data, filters)}`
        : html`<p class="empty">${data.total ? html`${t('noMatch')} <a href="${link('keys')}">${t('clear')}</a>` : t('noKeys')}</p>`
    }`;
}

// choice is a list of values to filter by. The one that is chosen is there even if no key has it any more.
function choice(name, all, known, filters) {
  const chosen = filters[name],
    values = known ?? []; // Go writes an empty list as null, too
  return html`<select data-filter="${name}" aria-label="${all}"><option value="">${all}</option>
    ${(chosen && !values.includes(chosen) ? [chosen, ...values] : values).map(v => html`<option value="${v}">${v}</option>`)}</select>`;
}

function chip(state, { counts }, filters) {
  const n = state
    ? counts[state] || 0
    : Object.values({ ...counts, failing: 0, 'missing-object': 0 }).reduce((sum, n) => sum + n, 0); // these keys have a state, too
  const chosen = (filters.state || '') === state;
  const repeats = state === 'failing' && n === counts.retrying;
  if ((!n || repeats) && !chosen) return '';
  return html`<a href="${link('keys', first({ ...filters, state }))}" ${chosen && html`aria-current="true"`}>
    ${state && icon(state)}${state ? name(state) : t('all')} <span>${number(n)}</span></a>`;
}

// first returns filters for the beginning of the list.
export const first = ({ after, from, ...filters }) => filters;

// requeueButton is for the keys that are checked. Without any it is for all that match, where these have failed.
function requeueButton(data, filters) {
  const failed = /^(parked|retrying|failing)$/.test(filters.state),
    n = picked.size || (failed && Math.min(data.matched, 500));
  return (
    n > 0 &&
    html`<button data-do="${picked.size ? 'requeuePicked' : 'requeueAll'}"
    data-filters="${new URLSearchParams(first(filters))}">${t('requeueN', { n })}</button>`
  );
}

function table(rows, data, filters, mayRequeue) {
  const head = (column, kind) => {
    const sorted = filters.sort === column;
    return html`<th class="${kind}" aria-sort="${!sorted ? 'none' : filters.desc ? 'descending' : 'ascending'}">
      <button class="plain" data-do="sort" data-by="${column}">${t(column)}${sorted && (filters.desc ? ' ↑' : ' ↓')}</button></th>`;
  };
  const box = (id, label, state) =>
    mayRequeue &&
    html`<input type="checkbox" data-pick="${id}" data-state="${state}" aria-label="${label}">`;
  return html`<table class="keys cards"><thead><tr>
      <td class="c-pick">${box('*', t('selectAll'))}</td><th class="c-state">${t('state')}</th>${head('age', 'c-age num')}${head('key', 'c-key')}
      <th class="c-kind">${t('kind')}</th><th>${t('reason')}</th>${['tries', 'duration', 'next'].map(column => head(column, `c-num c-${column} num`))}</tr></thead>
    <tbody>${rows.map(
      k => html`<tr data-key="${k.id}">
      <td class="c-pick">${!k.left && box(k.id, t('select', { key: title(k.id) }), k.state)}</td>
      <td class="c-state">${k.left ? html`<span class="soft">${t('left')}</span>` : keyState(k)}</td>
      ${cell('age', !k.left && !isOnlyTerminating(k) && k.since && age(k.since, data))}
      <td class="c-key name cut">${keyLink(k.id)}</td><td class="c-kind soft">${k.kind}</td>
      <td class="wide">${k.error ? cut(k.error) : html`<span class="soft cut">${k.holder ? t('heldBy', k) : k.missingObject ? t('doesNotExist', k) : because(k.cause)}</span>`}</td>
      ${cell('tries', k.tries || '')}${cell('duration', k.duration && span(k.duration))}${cell('next', nextRun(k, data))}</tr>`,
    )}</tbody></table>`;
}

const nextRun = (k, data) =>
  k.limited ? t('limited') : k.wait ? `≈ ${about(k.wait)}` : k.next && until(k.next, data);

function pages(data, filters) {
  const from = Number(filters.from) || 0,
    rest = data.matched - from - data.keys.length;
  if (!data.next && !from) return '';
  return html`<nav class="pages row" aria-label="${t('keys')}">
    <span class="soft">${t('range', { from: from + 1, to: from + data.keys.length, all: data.matched })}</span>
    ${from > 0 && html`<a href="${link('keys', first(filters))}">${t('firstPage')}</a>`}
    ${
      data.next &&
      html`<a href="${link('keys', { ...filters, after: data.next, from: String(from + data.keys.length) })}">
      ${t('nextPage', { n: Math.max(1, Math.min(pageSize, rest)) })}</a>`
    }</nav>`;
}

let places = { url: '', rows: [] }; // the rows as they stand on the page

// inPlace returns the rows to show for the keys from a url. While the pointer or the focus is on the list, its rows keep their places:
// what has left the list says so, and what is new stands at the end.
function inPlace(keys, url) {
  let rows = keys;
  if (places.url === url && document.querySelector('.keys tbody:is(:hover, :focus-within)')) {
    const now = new Map(keys.map(k => [k.id, k])),
      before = new Set(places.rows.map(k => k.id));
    rows = [
      ...places.rows.map(k => now.get(k.id) || { ...k, left: true }),
      ...keys.filter(k => !before.has(k.id)),
    ];
  }
  places = { url, rows };
  return rows;
}

// fillIn sets the fields to what the address says, except the one that is being used.
export function fillIn(filters) {
  for (const field of document.querySelectorAll('[data-filter]')) {
    if (field !== document.activeElement) field.value = filters[field.dataset.filter] || '';
  }
  for (const box of document.querySelectorAll('[data-pick]'))
    box.checked = picked.has(box.dataset.pick);
}
