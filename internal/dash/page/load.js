// Who causes the load: the namespaces and the writers with the largest shares.

import { html } from './html.js';
import { number, t } from './text.js';
import { link, size, span } from './parts.js';

export function load({
  load: { namespaces = [], others, writers = [], otherChanges, sampled } = {},
  controllers,
  informers,
}) {
  if (!namespaces.length) return '';
  const hasKeys = controllers.length > 0;
  const columns = [
    hasKeys &&
      !controllers.some(c => c.lengthOnly) && {
        name: 'waiting',
        head: 'queuedKeys',
        write: number,
      },
    hasKeys && { name: 'workerTime', write: span },
    informers.length > 0 && { name: 'bytes', write: size },
  ].filter(Boolean);
  const namespace = ({ name }) =>
    !name
      ? soft('noNamespace')
      : hasKeys
        ? html`<a href="${link('keys', { namespace: name })}">${name}</a>`
        : name;
  const writer = ({ name }) => name || soft('noWriter');
  const changes = [{ name: 'changes', write: n => `${sampled ? '≈ ' : ''}${number(n)}` }];
  return html`<section><h2>${t('load')} <span class="soft">${t(sampled ? 'loadSampled' : 'loadWindow')}</span></h2>
    <div class="load">${table('namespace', namespace, columns, namespaces, others)}
      ${writers.length > 0 && table('writer', writer, changes, writers, otherChanges && { changes: otherChanges })}</div></section>`;
}

const soft = name => html`<span class="soft">${t(name)}</span>`;

// table shows figures, each with a bar for its share of the column. rest, if there is one, has the sums of what is not named.
function table(heading, label, columns, named, rest) {
  const rows = rest ? [...named, rest] : named;
  const figure = (row, { name, write }) => {
    const total = rows.reduce((sum, other) => sum + other[name], 0);
    return html`<td class="num">${
      row[name] > 0
        ? html`${write(row[name])}
      <svg class="share" aria-hidden="true"><rect width="${((100 * row[name]) / total).toFixed(1)}%" height="100%"/></svg>`
        : html`<span class="soft">–</span>`
    }</td>`;
  };
  return html`<table><thead><tr><th>${t(heading)}</th>${columns.map(({ name, head = name }) => html`<th class="num">${t(head)}</th>`)}</tr></thead>
    <tbody>${rows.map(
      row => html`<tr data-key="${row === rest ? 'rest' : `name ${row.name}`}">
      <td class="cut" title="${row.name}">${row === rest ? soft('others') : label(row)}</td>${columns.map(column => figure(row, column))}</tr>`,
    )}</tbody></table>`;
}
