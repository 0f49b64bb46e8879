// The informers, those in trouble first, each with what follows from it and
// what to do.

import { html } from './html.js';
import { number, t } from './text.js';
import {
  age,
  cell,
  clock,
  link,
  note,
  rate,
  size,
  soft,
  stateLabel,
  tone,
  until,
} from './parts.js';

// With host, data has the informers of that cluster.
export function informersView(data, state, host) {
  const controllers = new Set(state.controllers.map(c => c.name));
  const rank = i => ({ bad: 0, warn: 1 })[tone(i.state)] ?? 2;
  const sorted = [...data.informers].sort((a, b) => rank(a) - rank(b));

  const numberHeader = column => html`<th class="num">${t(column)}</th>`;
  const figures = ['count', 'size', 'events', 'lastEvent', 'relists'].map(numberHeader);
  const headers = html`<th>${t('state')}</th>${numberHeader('age')}<th>${t('informer')}</th>
    ${figures}<th>${t('users')}</th>`;

  const heading = host
    ? html`<h1 tabindex="-1">${t('informersOf', { host })}</h1>`
    : html`<h1 class="hidden" tabindex="-1">${t('informers')}</h1>`;
  if (host && !sorted.length) return html`${heading}${note(t('noInformersOf'))}`;

  return html`${heading}${!host && state.clusters > 0 && note(t('clusterSums'))}
    <table class="informers cards"><thead><tr>${headers}</tr></thead>
    <tbody>${sorted.map(i => row(i, data, controllers))}</tbody></table>`;
}

function row(i, data, controllers) {
  const why = tone(i.state) && (i.host ? explainSum(i) : explain(i, data));
  const isClusterWide = /^(all namespaces|cluster)$/.test(i.scope);
  // If a resource has several informers, their IDs already contain the scope.
  const showsScope = !isClusterWide && !i.id.includes(`(${i.scope}`);
  const lastEvent = i.lastEvent ? age(i.lastEvent, data) : '–';
  const figures = [
    cell('count', number(i.objects || 0)),
    cell('size', size(i.bytes || 0)),
    cell('events', rate(i.eventsPerSecond || 0)),
  ];
  const userLink = name =>
    controllers.has(name)
      ? html`<a href="${link('keys', { controller: name })}">${name}</a>`
      : name;

  return html`<tr data-key="${i.id}" class="${why && 'has-why'}">
    <td class="c-state">${stateLabel(i.state)}</td>${cell('age', age(i.since, data))}
    <td class="name"><b>${i.id}</b> ${showsScope && soft(i.scope)}</td>
    ${figures}
    ${cell('lastEvent', lastEvent)}${cell('relists', number(i.counts?.relists || 0))}
    <td>${users(i).map((name, n) => [n > 0 && t('and'), userLink(name)])}</td></tr>
    ${why && explanationRow(i, why)}`;
}

function explanationRow(i, why) {
  const box = html`<div class="answer ${tone(i.state)}-edge">${why}</div>`;
  return html`<tr data-key="${i.id} why" class="why"><td colspan="9">${box}</td></tr>`;
}

// users returns the names of the controllers that use an informer. A controller
// may have several handlers on it.
function users(i) {
  const names = (i.handlers || []).map(h => h.controller).filter(Boolean);
  return [...new Set(names)];
}

// explain says since when an informer receives nothing, what follows, and what
// to do.
function explain(i, data) {
  const names = users(i);
  const values = {
    age: age(i.since, data),
    time: clock(i.lastEvent || i.since),
    n: i.failures || 0,
    controllers: names.join(', '),
    c: names.length,
    objects: t('objects', { n: i.objects || 0 }),
  };

  const effectOnceSynced = i.stale && !i.allowStale ? 'waitsForCache' : 'goesOn';
  const sentences = [
    t(i.synced ? 'heardNothing' : 'neverListed', values),
    values.n > 0 && t('triesFailed', values),
    names.length > 0 && t(i.synced ? effectOnceSynced : 'startsLater', values),
    i.retry && t('nextTry', { due: until(i.retry, data) }),
  ];

  return html`<p>${sentences.filter(Boolean).map(sentence => [sentence, t('space')])}</p>
    ${i.reason?.message && html`<code>${i.reason.message}</code>`}
    ${i.state === 'forbidden' && rbacAdvice(i)}`;
}

// explainSum leads to a cluster in which an informer fails, because the consequences
// differ from one cluster to the next.
function explainSum({ host, failingClusters, clusters, reason }) {
  const name = html`<a href="${link('informers', { host })}">${host}</a>`;
  return html`<p>${t('worstCluster', { host: name, failing: failingClusters, all: clusters })}</p>
    ${reason?.message && html`<code>${reason.message}</code>`}`;
}

function rbacAdvice(i) {
  const role = i.scope.startsWith('namespace ') ? 'Role' : 'ClusterRole';
  const [resource, ...group] = i.resource.split('.');
  const rule = [
    `- apiGroups: ["${group.join('.')}"]`,
    `  resources: ["${resource}"]`,
    '  verbs: ["get", "list", "watch"]',
  ];
  return html`<p>${t('grant', { role })}</p><pre>${rule.join('\n')}</pre>`;
}
