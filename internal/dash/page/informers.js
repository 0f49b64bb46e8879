// The informers, those in trouble first, each with what follows from it and what to do.

import { html } from './html.js';
import { number, t } from './text.js';
import { age, cell, clock, link, rate, size, tone, until, word } from './parts.js';

export function informersView(data, state) {
  const controllers = new Set(state.controllers.map(c => c.name));
  const severity = i => ['bad', 'warn'].indexOf(tone(i.state) || 'none') >>> 0;
  const sorted = [...data.informers].sort((a, b) => severity(a) - severity(b));
  return html`<h1 class="hidden" tabindex="-1">${t('informers')}</h1>
    <table class="informers cards"><thead><tr><th>${t('state')}</th><th class="num">${t('age')}</th><th>${t('informer')}</th>
      ${['count', 'size', 'events', 'lastEvent', 'relists'].map(column => html`<th class="num">${t(column)}</th>`)}<th>${t('users')}</th></tr></thead>
    <tbody>${sorted.map(i => row(i, data, controllers))}</tbody></table>`;
}

function row(i, data, controllers) {
  const why = tone(i.state) && explain(i, data);
  return html`<tr data-key="${i.id}" class="${why && 'has-why'}">
    <td class="c-state">${word(i.state)}</td>${cell('age', age(i.since, data))}
    <td class="name"><b>${i.id}</b> ${!/^(all namespaces|cluster)$/.test(i.scope) && html`<span class="soft">${i.scope}</span>`}</td>
    ${cell('count', number(i.objects || 0))}${cell('size', size(i.bytes || 0))}${cell('events', rate(i.eventsPerSecond || 0))}
    ${cell('lastEvent', i.lastEvent ? age(i.lastEvent, data) : '–')}${cell('relists', number(i.counts?.relists || 0))}
    <td>${users(i).map(
      (name, n) =>
        html`${n > 0 && t('and')}${
          controllers.has(name)
            ? html`<a href="${link('keys', { controller: name })}">${name}</a>`
            : name
        }`,
    )}</td></tr>
    ${why && html`<tr data-key="${i.id} why" class="why"><td colspan="9"><div class="answer ${tone(i.state)}-edge">${why}</div></td></tr>`}`;
}

const users = i => (i.handlers || []).map(h => h.controller).filter(Boolean);

// explain says since when an informer receives nothing, what follows, and what to do.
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
  const sentences = [
    t(i.synced ? 'heardNothing' : 'neverListed', values),
    values.n > 0 && t('triesFailed', values),
    names.length > 0 &&
      t(!i.synced ? 'startsLater' : i.stale && !i.allowStale ? 'waitsForCache' : 'goesOn', values),
    i.retry && t('nextTry', { due: until(i.retry, data) }),
  ];
  return html`<p>${sentences.filter(Boolean).map(sentence => [sentence, t('space')])}</p>
    ${i.reason?.message && html`<code>${i.reason.message}</code>`}
    ${i.state === 'forbidden' && html`<p>${t('grant', { role: i.scope.startsWith('namespace ') ? 'Role' : 'ClusterRole' })}</p><pre>${rule(i.resource)}</pre>`}`;
}

function rule(name) {
  const [resource, ...group] = name.split('.');
  return `- apiGroups: ["${group.join('.')}"]\n  resources: ["${resource}"]\n  verbs: ["get", "list", "watch"]`;
}
