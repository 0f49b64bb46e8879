// The overview: what needs attention, the way from the API server to the workers, who causes the load, the last runs.

import { html } from './html.js';
import { number, t } from './text.js';
import {
  about,
  age,
  because,
  cell,
  clock,
  cut,
  icon,
  keyLink,
  link,
  loopFacts,
  name,
  outcome,
  rate,
  span,
  title,
  tone,
  word,
} from './parts.js';
import { load } from './load.js';

export function overview(state, mayRequeue) {
  const others = [...new Set(state.controllers.flatMap(c => c.others || []))];
  return html`<h1 class="hidden" tabindex="-1">${t('overview')}</h1>
    <section>${attention(state, mayRequeue)}${others.length > 0 && html`<p class="soft">${t('othersWork', { others: list(others), o: others.length })}</p>`}</section>
    <section><h2>${t(!state.controllers.length ? 'informers' : state.informers.length ? 'flow' : 'controllers')}</h2>${flow(state)}${limits(state)}</section>
    ${load(state)}
    ${moves(state)}
    ${
      state.controllers.length > 0 &&
      html`<section><h2>${t('lastRuns')}</h2>
      ${state.runs?.length ? lastRuns(state) : html`<p class="soft">${t('noRuns')}</p>`}</section>`
    }`;
}

// ---- What needs attention

function attention(state, mayRequeue) {
  const alerts = state.attention || [],
    notices = state.notices || [];
  const parked = alerts.filter(a => a.code === 'parked'),
    allParked = parked.reduce((sum, a) => sum + a.keys + (a.more || 0), 0);
  const line = (alert, place) => {
    const { heading, why, to } = explain(alert, state);
    return html`<li data-key="${alert.code} ${alert.reason} ${alert.informer || alert.key || alert.controllers || place}">
      <span class="${tone(alert.code)}">${icon(alert.code)}</span>
      <a href="${to}">${heading}${alert.more > 0 && t(alert.error ? 'andOtherErrors' : 'andMoreKeys', { n: alert.more })}</a>
      <span class="soft why">${why}</span>
      <span class="num">${alert.since && age(alert.since, state)}</span>
      <span class="num">${alert === parked[0] && mayRequeue && html`<button data-do="requeueAll" data-filters="state=parked">${t('requeueN', { n: allParked })}</button>`}</span></li>`;
  };
  if (!alerts.length && !notices.length) return calm(state);
  return html`${alerts.length > 0 && html`<h2>${t('attention')} <span class="soft">${alerts.length}</span></h2><ul class="alerts">${alerts.map(line)}</ul>`}
    ${notices.length > 0 && html`<h2>${t('notices')}</h2><ul class="notices">${notices.map(line)}</ul>`}`;
}

function calm(state) {
  if (state.informers?.some(i => i.state === 'listing' && !i.synced))
    return html`<p class="calm">${icon('listing')} ${t('informersList')}</p>`;
  const shares = state.controllers.some(c => c.others);
  if (shares && state.controllers.every(c => c.state === 'standby'))
    return html`<p class="calm">${icon('standby')} ${t('standsBy')}</p>`;
  const last = state.controllers
    .map(c => c.lastHandled || '')
    .sort()
    .at(-1);
  return html`<p class="calm">${icon('done')} ${t(shares ? 'wellHere' : 'allWell')}${t('space')}${last && t('lastChange', { age: age(last, state) })}</p>
    <p class="soft">${state.informers.length > 0 && [t('checkedWatches'), t('space')]}${t(state.controllers.length ? 'checkedRuns' : 'noControllers')}</p>`;
}

// limits says what the page cannot see, and what would show it.
function limits({ controllers }) {
  if (!controllers.some(c => c.foreignQueue)) return '';
  const hasStarted = c => c.state !== 'standby' && c.state !== 'not-started';
  const lengthOnly = controllers.filter(c => c.lengthOnly && hasStarted(c)).map(c => c.name);
  return html`<div class="soft limits">${lengthOnly.length > 0 && html`<p>${t('lengthOnly', { controllers: list(lengthOnly) })}</p>`}
    <p>${t('foreignWires')}</p><p>${t('foreignLimits')}</p></div>`;
}

// moves lists when and why the Leases have got new holders.
const moves = state =>
  state.moves?.length > 0 &&
  html`<section class="moves"><h2>${t('moves')} <span class="soft">${t('movesHint')}</span></h2>
  <ul>${state.moves.map(
    m => html`<li data-key="${m.lease} ${m.time}"><span class="soft">${clock(m.time)}</span>
    ${t(m.from ? 'movedFrom' : 'movedTo', { lease: m.lease, from: html`<b>${m.from}</b>`, to: html`<b>${m.to}</b>`, why: name(`move.${m.reason}`) })}</li>`,
  )}</ul></section>`;

// explain returns the heading of an alert or a notice, its consequence or cause, and where to read more.
function explain(alert, state) {
  const names = alert.controllers || [];
  const some = state.controllers.filter(c => names.includes(c.name));
  const values = {
    informer: alert.moreInformers
      ? t('andMoreInformers', { informer: alert.informer, n: alert.moreInformers })
      : alert.informer,
    key: alert.key && title(alert.key),
    age: alert.since && age(alert.since, state),
    object: alert.object,
    leases: list(alert.leases || []),
    state: html`<span class="lower">${name(alert.code)}</span>`,
    n: alert.keys,
    controllers: list(names),
    c: names.length,
    time: alert.since && clock(alert.since),
  };
  const error = alert.error && cut(alert.error);
  switch (alert.code) {
    case 'parked':
    case 'retrying':
    case 'panic': // one key is named, of several there is a list
      if (alert.key)
        return {
          heading: t(`${alert.code}.one`, { key: title(alert.key) }),
          why: error,
          to: link(`keys/${alert.key}`),
        };
      return {
        heading: t(`${alert.code}.many`, values),
        why: error,
        to: link(
          'keys',
          alert.code === 'panic'
            ? { q: 'panicked' }
            : { state: alert.code === 'retrying' ? 'failing' : alert.code },
        ),
      };
    case 'stuck':
      return {
        heading: t('isStuckKey', { key: title(alert.key) }),
        why: t('stuckWhy'),
        to: link(`keys/${alert.key}`),
      };
    case 'loop':
      return {
        heading: t('loops', { key: title(alert.key) }),
        why: loopFacts(alert),
        to: link(`keys/${alert.key}`),
      };
    case 'looping':
      return {
        heading: t('triggersItself', values),
        why: loopFacts(alert),
        to: link(`keys/${alert.key}`),
      };
    case 'changing':
      return {
        heading: t('keepsChanging', values),
        why: loopFacts(alert),
        to: link(`keys/${alert.key}`),
      };
    case 'frequent':
      return {
        heading: t('runsOften', { ...values, n: alert.runs }),
        why: t('runsOftenWhy'),
        to: link(`keys/${alert.key}`),
      };
    case 'undecodable': // the error names the object, so it is not cut
      return { heading: t('informerIs', values), why: alert.error, to: link('informers') };
    case 'fight':
      return {
        heading: t('fights', values),
        why: t(alert.by ? 'fightsWith' : 'fightsWhy', {
          field: html`<code>${alert.field || alert.object}</code>`,
          by: alert.by,
        }),
        to: link(`keys/${alert.key}`),
      };
    case 'all-stuck':
    case 'all-busy': {
      const keys = [
        ...list(alert.running.map(keyLink)),
        alert.keys > alert.running.length &&
          t('andMoreKeys', { n: alert.keys - alert.running.length }),
      ];
      return {
        heading: t(`${alert.code}.heading`, values),
        why: t(`${alert.code}.why`, { keys }),
        to: link('keys', { state: 'running', controller: names[0] }),
      };
    }
    case 'slow':
      return { heading: t('runsLong', values), to: link(`keys/${alert.key}`) };
    case 'behind':
    case 'catching-up':
    case 'backlog': {
      const { queued = 0, runs = 0 } = alert.perSecond || {};
      const why = t(
        alert.perSecond ? 'backlogRates' : alert.since ? 'backlogWhy' : 'backlogLength',
        { ...values, come: rate(queued), done: rate(runs) },
      );
      return {
        heading: t(`${alert.code}.heading`, { ...values, left: about(alert.left) }),
        why,
        to: link('keys', { state: queuedState(some[0]), controller: names[0] }),
      };
    }
    case 'missing-object':
      if (alert.key)
        return {
          heading: t('lacksOne', values),
          why: t('lacksWhy'),
          to: link(`keys/${alert.key}`),
        };
      return {
        heading: t('lacksMany', values),
        why: t('lacksSuchAs', values),
        to: link('keys', { state: alert.code, controller: names[0] }),
      };
    case 'stopped':
    case 'starting':
      return { heading: t(`${alert.code}.heading`, values), to: link('informers') };
    case 'not-elected':
      return {
        heading: t(`${alert.code}.heading`, values),
        why: t('notElectedWhy'),
        to: link('informers'),
      };
    case 'unobserved':
      return {
        heading: t('unobserved', values),
        why: list(alert.unobserved.map(c => t('unobservedRuns', c))),
        to: link('informers'),
      };
    case 'lease-unusable':
    case 'taking-over':
    case 'no-worker': {
      const n = alert.leases.length,
        all = some[0].leases.length;
      const heading = t(
        alert.code === 'no-worker' && all > 1 ? 'nobodyWorksOn' : `${alert.code}.heading`,
        { ...values, n, all, leases: alert.leases[0] },
      );
      return {
        heading,
        why: error,
        to: link('keys', { state: 'elsewhere', controller: names[0] }),
      };
    }
    case 'waiting':
      return {
        heading: t('keysWait', values),
        why: error,
        to: link('keys', { state: 'waiting', controller: names[0] }),
      };
    case 'overrun':
      return { heading: t('overrun', values), why: t('overrunWhy', values), to: link('informers') };
    default: {
      // an informer that receives nothing
      const blocked = some.some(c => c.state === 'not-started');
      const effect = !alert.stale
        ? t('blind', values)
        : t(alert.keys ? 'staleKeys' : 'waitsForCache', { ...values, n: alert.keys });
      const why = !names.length
        ? error
        : !blocked
          ? effect
          : t(alert.keys ? 'blocksKeys' : 'blocks', values);
      const lease = alert.leases && t('andNoLeader', values);
      return {
        heading: alert.informer ? t('informerIs', values) : name(alert.code),
        why: [why, lease],
        to: link('informers'),
      };
    }
  }
}

// queuedState selects the keys that may be in a controller's queue.
const queuedState = c => (c?.lengthOnly ? 'queued,unreconciled,outdated,retrying' : 'queued');
const list = names => names.flatMap((name, n) => (n ? [t('and'), name] : [name]));

// ---- From the API server to the workers

function flow(state) {
  const events = state.informers.reduce((sum, i) => sum + (i.eventsPerSecond || 0), 0);
  const informers = busiest(inOrder(state), 15, i =>
    tone(i.state) ? 1e9 : i.eventsPerSecond || 0,
  );
  const controllers = busiest(state.controllers, 8, c =>
    tone(c.state) || c.keys.parked || c.keys.failing ? 1e9 : c.keys.queued || 0,
  );
  const rest = (all, shown, to) =>
    all.length > shown.length &&
    html`<a class="soft" href="${link(to)}">${t('moreNotShown', { n: all.length - shown.length })}</a>`;
  if (!informers.length && controllers.length)
    return html`<div class="stack">${controllers.map(c => controller(c, state))}${rest(state.controllers, controllers, 'keys')}</div>`;
  return html`<div class="flow">
    <div class="column"><h3>${t('apiServer')}</h3>
      <div class="api">${state.server && html`<b>${state.server}</b><br>`}${state.informers.length ? rate(events) : '–'} <span class="soft">${t('eventsPerSecond')}</span></div></div>
    <div class="column"><h3>${t('informers')}</h3>
      <div class="stack">${informers.map(i => informer(i, state))}${rest(state.informers, informers, 'informers')}</div></div>
    ${
      controllers.length > 0 &&
      html`<div class="column"><h3>${t('controllers')}</h3>
      <div class="stack">${controllers.map(c => controller(c, state))}${rest(state.controllers, controllers, 'keys')}</div></div>`
    }
    <svg class="wires" data-own aria-hidden="true"></svg></div>`;
}

// inOrder sorts informers as their controllers are, so that few wires cross.
function inOrder({ informers, controllers }) {
  const place = new Map(
    controllers.flatMap((c, n) => c.handlers.map(h => [h.informer, n])).reverse(),
  );
  return [...informers].sort((a, b) => (place.get(a.id) ?? 1e6) - (place.get(b.id) ?? 1e6));
}

// busiest returns the heaviest items of a long list, in its order: n of them, or more if more are in trouble.
function busiest(list, n, weight) {
  if (list.length <= n) return list;
  const heaviest = [...list]
    .sort((a, b) => weight(b) - weight(a))
    .filter((item, place) => place < n || weight(item) === 1e9);
  return list.filter(item => heaviest.includes(item));
}

const informer = (
  i,
  state,
) => html`<a class="informer ${tone(i.state)}-edge" data-key="${i.id}" data-informer="${i.id}" href="${link('informers')}">
  <span class="${tone(i.state)}">${icon(i.state)}<span class="hidden">${name(i.state)}</span></span><b class="cut" title="${i.id}">${i.id}</b>
  ${
    tone(i.state)
      ? html`<span class="${tone(i.state)}">${t('stateFor', { state: name(i.state), age: age(i.since, state) })}</span>`
      : html`<span class="soft">${t(i.state === 'listing' ? 'soFar' : 'objects', { n: i.objects || 0 })}</span>
      <span class="num">${rate(i.eventsPerSecond || 0)}<span class="soft">${t('perSecond')}</span></span>`
  }</a>`;

// Under controller-runtime, a controller also waits for informers that send it nothing.
const knownSources = c => c.handlers.filter(h => h.synced || !c.foreignQueue);

function controller(c, state) {
  const { running = 0, queued = 0 } = c.keys;
  const keys = name => link('keys', { state: name, controller: c.name });
  const gauge = (name, value) => html`<div><dt>${t(name)}</dt><dd>${value}</dd></div>`;
  const unknown = html`<small>${t('notKnown')}</small>`;
  const waits = c.state === 'not-started' && c.waitsFor?.length > 0;
  const begins =
    waits && state.informers.every(i => !c.waitsFor.includes(i.id) || i.state === 'listing');
  const verdict = begins ? 'listing' : c.state;
  return html`<div class="controller ${tone(verdict)}-edge" data-key="${c.name}" data-controller="${c.name}">
    <div class="row"><h4>${c.name}</h4>
      <span class="soft">${c.kind !== c.name && (c.objectKind || c.kind)} <span class="from">${knownSources(c).length > 0 && t('from', { informers: list(knownSources(c).map(h => h.informer)) })}</span></span>
      ${[
        'failing',
        'parked',
        'waiting',
        'missing-object',
        'unreconciled',
        'scheduled',
        'elsewhere',
      ].map(
        state =>
          c.keys[state] > 0 &&
          html`<a href="${keys(state)}">
        ${word(state, t('keysInState', { n: c.keys[state], state: html`<span class="lower">${name(state)}</span>` }))}</a>`,
      )}
      <span class="push">${word(
        verdict,
        waits
          ? t('waitsFor', { informer: list(c.waitsFor) })
          : c.state === 'standby' && c.others
            ? t('standbyFor', { others: list(c.others), o: c.others.length })
            : name(c.state),
      )}</span></div>
    <dl class="gauges">
      ${gauge('depth', html`<a href="${keys(queuedState(c))}">${number(queued)}</a> ${spark(c.history?.depth, t('depth'))}`)}
      ${gauge('oldest', c.lengthOnly ? unknown : c.oldestQueued ? age(c.oldestQueued, state) : '–')}
      ${gauge(
        'busy',
        !c.workers
          ? unknown
          : html`${
              c.workers <= 12 &&
              html`<span class="slots">${Array.from(
                { length: c.workers },
                (_, n) => html`<i class="${n < running && 'full'}"></i>`,
              )}</span>`
            }<small>${t('of', { n: running, all: c.workers })}</small>`,
      )}
      ${gauge('rate', html`${rate(c.perSecond?.runs || 0)}<small>${t('perSecond')}</small> ${spark(c.history?.runs, t('rate'))}`)}
      ${!c.foreignQueue && gauge('handled', c.lastHandled ? t('ago', { age: age(c.lastHandled, state) }) : '–')}
    </dl></div>`;
}

// spark draws a number over the last minutes. It begins at zero and answers "is it growing?".
function spark(values, label) {
  if (!(values?.length > 1)) return '';
  const top = Math.max(...values, 1);
  const points = values.map(
    (v, n) =>
      `${((n * 72) / (values.length - 1)).toFixed(1)},${(18.5 - (v / top) * 17).toFixed(1)}`,
  );
  return html`<svg class="spark" viewBox="0 0 72 20" role="img" aria-label="${label}"><polyline points="${points.join(' ')}"/></svg>`;
}

// drawWires joins the boxes that are on the screen: the API server to informers, informers to controllers.
export function drawWires(state) {
  const svg = document.querySelector('.wires');
  if (!svg?.clientWidth) return;
  const origin = svg.getBoundingClientRect();
  const boxes = kind =>
    new Map(
      [...document.querySelectorAll(`[data-${kind}]`)].map(element => {
        const { left, right, top, height } = element.getBoundingClientRect();
        return [
          element.dataset[kind],
          { left: left - origin.left, right: right - origin.left, top: top - origin.top, height },
        ];
      }),
    );
  const informers = boxes('informer'),
    controllers = boxes('controller');
  const server = document.querySelector('.api').getBoundingClientRect().right - origin.left;
  const byId = new Map(state.informers.map(i => [i.id, i]));
  const wire = (i, path) =>
    html`<path class="${tone(i.state) && 'broken'}" stroke-width="${1 + Math.log10(1 + (i.eventsPerSecond || 0)) * 1.2}" d="${path}"/>`;

  const fromServer = [...informers].map(([id, box]) => {
    const i = byId.get(id),
      y = box.top + box.height / 2,
      middle = (server + box.left) / 2;
    return html`${wire(i, `M${server} ${y}H${box.left}`)}
      ${tone(i.state) && html`<path class="cross" d="M${middle - 4} ${y - 4}l8 8m0 -8l-8 8"/>`}`;
  });
  const toControllers = state.controllers
    .filter(c => controllers.has(c.name))
    .map(c => {
      const to = controllers.get(c.name),
        sources = knownSources(c).filter(h => informers.has(h.informer));
      sources.sort((a, b) => informers.get(a.informer).top - informers.get(b.informer).top);
      return sources.map(({ informer, pending }, n) => {
        const from = informers.get(informer),
          start = from.top + from.height / 2;
        const end = to.top + (to.height * (n + 1)) / (sources.length + 1),
          bend = (to.left - from.right) / 2;
        return html`${wire(byId.get(informer), `M${from.right} ${start}C${from.right + bend} ${start} ${to.left - bend} ${end} ${to.left - 5} ${end}`)}
        <path d="M${to.left - 8} ${end - 3.5}l5 3.5 -5 3.5"/>
        ${pending > 0 && html`<text x="${to.left - 12}" y="${end + (start < end ? 14 : -9)}">${t('pending', { n: pending })}</text>`}`;
      });
    });
  svg.innerHTML = html`${fromServer}${toControllers}`.text;
}

// ---- The last runs

let shown = []; // they stay while the pointer or the focus is on them

function lastRuns(state) {
  if (!document.querySelector('.runs tbody:is(:hover, :focus-within)')) shown = state.runs;
  return html`<table class="runs cards"><thead><tr><th class="c-time">${t('time')}</th><th class="c-key">${t('key')}</th><th>${t('cause')}</th>
      <th class="c-state">${t('result')}</th><th class="c-num num">${t('waited')}</th><th class="c-num num">${t('ran')}</th></tr></thead>
    <tbody>${shown.map(
      run => html`<tr data-key="${run.key} ${run.ended}">
      <td class="soft">${clock(run.ended)}</td><td class="name cut">${keyLink(run.key)}</td>
      <td class="wide"><span class="cut">${because(run.causes?.[0])}</span></td>
      <td class="c-state">${outcome(run)}</td>${cell('waited', run.waitUnknown ? '–' : span(run.waited))}${cell('ran', span(run.duration))}</tr>`,
    )}</tbody></table>`;
}
