// Who causes the load: the namespaces and the writers with the largest shares.

import { html } from './html.js';
import { number, t } from './text.js';
import { age, duration, link, note, size, soft } from './parts.js';

export function load(data) {
  const { load: shares = {}, controllers, informers } = data;
  const { namespaces = [], others, writers = [], sampled, bytesTime } = shares;
  if (!namespaces.length) return '';

  return html`<section><h2>${t('load')} ${soft(t(sampled ? 'loadSampled' : 'loadWindow'))}</h2>
    <div class="load">${namespaceTable(namespaces, others, controllers, informers)}
      ${writers.length > 0 && writerTable(shares)}</div>
    ${bytesTime && note(t('oldBytes', { age: age(bytesTime, data) }))}</section>`;
}

function namespaceTable(namespaces, others, controllers, informers) {
  const hasKeys = controllers.length > 0;
  const knowsQueuedKeys = hasKeys && !controllers.some(c => c.lengthOnly);
  const columns = [
    knowsQueuedKeys && { name: 'waiting', head: 'queuedKeys', format: number },
    hasKeys && { name: 'workerTime', format: duration },
    informers.length > 0 && { name: 'bytes', format: size },
  ].filter(Boolean);

  const label = ({ name }) => {
    if (!name) return soft(t('noNamespace'));
    return hasKeys ? html`<a href="${link('keys', { namespace: name })}">${name}</a>` : name;
  };
  return table('namespace', label, columns, namespaces, others);
}

function writerTable({ writers, otherChanges, sampled }) {
  const label = ({ name }) => name || soft(t('noWriter'));
  const columns = [{ name: 'changes', format: n => `${sampled ? '≈ ' : ''}${number(n)}` }];
  return table('writer', label, columns, writers, otherChanges && { changes: otherChanges });
}

// table shows figures, each with a bar for its share of the column. rest, if
// there is one, has the sums of what is not named.
function table(heading, label, columns, named, rest) {
  const rows = rest ? [...named, rest] : named;
  const headers = columns.map(({ name, head = name }) => html`<th class="num">${t(head)}</th>`);

  const rowView = row => {
    const key = row === rest ? 'rest' : `name ${row.name}`;
    const text = row === rest ? soft(t('others')) : label(row);
    const cells = columns.map(column => html`<td class="num">${share(row, column, rows)}</td>`);
    return html`<tr data-key="${key}">
      <td class="cut" title="${row.name}">${text}</td>${cells}</tr>`;
  };

  return html`<table><thead><tr><th>${t(heading)}</th>${headers}</tr></thead>
    <tbody>${rows.map(rowView)}</tbody></table>`;
}

function share(row, { name, format }, rows) {
  if (!(row[name] > 0)) return soft('–');

  const total = rows.reduce((sum, other) => sum + other[name], 0);
  const percent = ((100 * row[name]) / total).toFixed(1);
  return html`${format(row[name])}
    <svg class="share" aria-hidden="true"><rect width="${percent}%" height="100%"/></svg>`;
}
