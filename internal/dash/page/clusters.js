// The clusters of a program that has several: how many are in trouble, and the
// search for one.

import { html } from './html.js';
import { number, t } from './text.js';
import { age, cell, link, note, size, soft, stateLabel } from './parts.js';

// clusters shows the search field. During a search, data is its answer, and warning
// is set if that could not be refreshed.
export function clusters(state, { data, warning }) {
  if (!state.clusters) return '';

  const failing = state.attention.filter(alert => alert.host).length;
  const count = t(failing ? 'clustersInTrouble' : 'clusterCount', { all: state.clusters, failing });
  return html`<section class="clusters" data-key="clusters">
    <div class="filters row"><h2>${t('clusters')} ${soft(count)}</h2>
      <input type="search" data-filter="q" placeholder="${t('searchClusters')}"
        aria-label="${t('searchClusters')}"></div>
    ${warning}${data && results(data)}</section>`;
}

function results(found) {
  if (!found.matched) return note(t('noCluster'));

  const numberHeader = column => html`<th class="num">${t(column)}</th>`;
  const figures = ['age', 'informers', 'count', 'size'].map(numberHeader);
  const n = found.matched - found.clusters.length;
  return html`<table class="cards">
    <thead><tr><th>${t('cluster')}</th><th>${t('state')}</th>${figures}</tr></thead>
    <tbody>${found.clusters.map(c => row(c, found))}</tbody></table>
    ${n > 0 && note(t('moreClustersMatch', { n }))}`;
}

function row({ host, state, since, informers, objects, bytes }, found) {
  return html`<tr data-key="${host}">
    <td class="name"><a href="${link('informers', { host })}">${host}</a></td>
    <td class="c-state">${stateLabel(state)}</td>${cell('age', since ? age(since, found) : '–')}
    ${cell('informers', number(informers))}${cell('count', number(objects))}
    ${cell('size', size(bytes))}</tr>`;
}
