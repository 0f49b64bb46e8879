// The overview: what needs attention, the way from the API server to the
// workers, who causes the load, the last runs.

import { html } from './html.js';
import { number, t } from './text.js';
import {
  age,
  causeSummary,
  cell,
  clock,
  displayName,
  duration,
  failedKeys,
  icon,
  keyLink,
  link,
  loopFacts,
  mainCause,
  note,
  outcome,
  qualifiedTitle,
  rate,
  roughDuration,
  soft,
  splitID,
  stateLabel,
  tone,
  truncate,
} from './parts.js';
import { clusters } from './clusters.js';
import { isHeld, pausedLabel } from './hold.js';
import { maxRequeued } from './keys.js';
import { load } from './load.js';

// search has the state of a search for a cluster: see clusters.
export function overview(state, isLive, mayRequeue, search) {
  const others = [...new Set(state.controllers.flatMap(c => c.others || []))];
  const replicas =
    others.length > 0 && note(t('othersWork', { others: list(others), o: others.length }));

  return html`<h1 class="hidden" tabindex="-1">${t('overview')}</h1>
    <section>${attention(state, isLive, mayRequeue)}${replicas}</section>
    ${clusters(state, search)}
    <section><h2>${flowHeading(state)}</h2>${flow(state)}${limits(state)}</section>
    ${load(state)}
    ${moves(state)}
    ${state.controllers.length > 0 && lastRunsSection(state)}`;
}

// ---- What needs attention

const maxClusterLines = 5;

function attention(state, isLive, mayRequeue) {
  const alerts = state.attention || [];
  const notices = state.notices || [];
  if (!alerts.length && !notices.length) return healthSummary(state, isLive);

  const item = (alert, index) => {
    const button = mayRequeue && alert.code === 'parked' && requeueButton(alert);
    return alertView(alert, index, state, button);
  };

  // A hundred failing clusters must not push the other problems off the screen.
  const folded = alerts.filter(alert => alert.host).slice(maxClusterLines);
  const isFolded = new Set(folded);
  const shown = alerts.filter(alert => !isFolded.has(alert));

  const alertList = [
    html`<h2>${t('attention')} ${soft(alerts.length)}</h2>`,
    html`<ul class="alerts">${shown.map(item)}</ul>`,
    folded.length > 0 &&
      html`<details class="more-clusters" data-key="more-clusters">
        <summary>${t('moreClusters', { n: folded.length })}</summary>
        <ul class="alerts">${folded.map(item)}</ul></details>`,
  ];
  const noticeList = html`<h2>${t('notices')}</h2><ul class="notices">${notices.map(item)}</ul>`;
  return html`${alerts.length > 0 && alertList} ${notices.length > 0 && noticeList}`;
}

const requeueButton = ({ failure, keys }) => html`<button data-do="requeueAll"
  data-filters="failure=${failure}">${t('requeueN', { n: Math.min(keys, maxRequeued) })}</button>`;

function alertView(alert, index, state, button) {
  const { heading, why, to } = explain(alert, state);
  const subject =
    alert.host || alert.failure || alert.informer || alert.key || alert.controllers || index;

  return html`<li data-key="${alert.code} ${alert.reason} ${subject}">
    <span class="${tone(alert.code)}">${icon(alert.code)}</span>
    <span><a href="${to}">${heading}</a>${alert.more > 0 && moreLink(alert)}</span>
    <span class="soft why">${why}</span>
    <span class="num">${alert.since && age(alert.since, state)}</span>
    <span class="num">${button}</span></li>`;
}

// moreLink leads to all keys with the code of an alert, including those that have
// got no line of their own. Only the lines for errors span controllers.
function moreLink({ code, error, key, more }) {
  const controller = !error && splitID(key).controller;
  const filters = code === 'stuck' ? { state: code } : { failure: code };
  const text = t(error ? 'andOtherErrors' : 'andMoreKeys', { n: more });
  return html`<a class="more" href="${link('keys', { ...filters, controller })}">${text}</a>`;
}

function healthSummary(state, isLive) {
  const status = (shape, text) => html`<p class="calm">${icon(shape)} ${text}</p>`;
  if (!isLive) return status('silent', t('healthUnknown'));

  const isStarting = state.informers?.some(i => i.state === 'listing' && !i.synced);
  if (isStarting) return status('listing', t('informersList'));

  const hasReplicas = state.controllers.some(c => c.others);
  const isStandby = hasReplicas && state.controllers.every(c => c.state === 'standby');
  if (isStandby) return status('standby', t('standsBy'));

  const last = state.controllers
    .map(c => c.lastHandled || '')
    .sort()
    .at(-1);
  const summary = [
    t(hasReplicas ? 'wellHere' : 'allWell'),
    t('space'),
    last && t('lastChange', { age: age(last, state) }),
  ];
  const checked = [
    state.informers.length > 0 && [t('checkedWatches'), t('space')],
    t(state.controllers.length ? 'checkedRuns' : 'noControllers'),
  ];
  return html`${status('done', summary)} ${note(checked)}`;
}

// limits says what the page cannot see, and what would show it.
function limits({ controllers }) {
  if (!controllers.some(c => c.foreignQueue)) return '';

  const hasStarted = c => c.state !== 'standby' && c.state !== 'not-started';
  const lengthOnly = controllers.filter(c => c.lengthOnly && hasStarted(c)).map(c => c.name);
  const hint = html`<p>${t('lengthOnly', { controllers: list(lengthOnly) })}</p>`;

  return html`<div class="soft limits">${lengthOnly.length > 0 && hint}
    <p>${t('foreignWires')}</p><p>${t('foreignLimits')}</p></div>`;
}

// moves lists when and why the Leases have got new holders.
function moves(state) {
  if (!state.moves?.length) return '';
  return html`<section class="moves"><h2>${t('moves')} ${soft(t('movesHint'))}</h2>
    <ul>${state.moves.map(moveView)}</ul></section>`;
}

function moveView({ lease, time, from, to, reason }) {
  const text = t(from ? 'movedFrom' : 'movedTo', {
    lease,
    from: html`<b>${from}</b>`,
    to: html`<b>${to}</b>`,
    why: displayName(`move.${reason}`),
  });
  return html`<li data-key="${lease} ${time}">${soft(clock(time))} ${text}</li>`;
}

// explain returns the heading of an alert or a notice, its consequence or
// cause, and where to read more.
function explain(alert, state) {
  const { code } = alert;
  const names = alert.controllers || [];
  const affected = state.controllers.filter(c => names.includes(c.name));
  const values = alertValues(alert, names, state);
  const error = alert.error && truncate(alert.error);
  const runsProgram = state.controllers.some(c => c.runsProgram); // and so has no stacks

  const keyPage = link(`keys/${alert.key}`);
  const informersPage = link('informers');
  const keysIn = state => link('keys', { state, controller: names[0] });

  if (alert.host) return explainCluster(alert, affected, values);

  switch (code) {
    case 'abandoned':
    case 'parked':
    case 'retrying':
    case 'unfinished':
    case 'filter-failed':
    case 'panic': {
      if (alert.key) {
        return { heading: t(`${code}.one`, { key: values.key }), why: error, to: keyPage };
      }

      const to = link('keys', { failure: alert.failure });
      return { heading: t(`${code}.many`, values), why: error, to };
    }
    case 'stuck': {
      const why = t(runsProgram ? 'programStuckWhy' : 'stuckWhy');
      return { heading: t('isStuckKey', { key: values.key }), why, to: keyPage };
    }
    case 'loop':
      return { heading: t('loops', { key: values.key }), why: loopFacts(alert), to: keyPage };
    case 'looping':
      return { heading: t('triggersItself', values), why: loopFacts(alert), to: keyPage };
    case 'changing':
      return { heading: t('keepsChanging', values), why: loopFacts(alert), to: keyPage };
    case 'frequent':
      return {
        heading: t('runsOften', { ...values, n: alert.runs }),
        why: t('runsOftenWhy'),
        to: keyPage,
      };
    case 'old-keys':
      return { heading: t('oldKeys', values), why: t('oldKeysWhy'), to: link('keys') };
    case 'undecodable':
      // The error names the object, so it is not truncated.
      return { heading: t('informerIs', values), why: alert.error, to: informersPage };
    case 'fight': {
      const field = html`<code>${alert.field || alert.object}</code>`;
      const why = t(alert.by ? 'fightsWith' : 'fightsWhy', { field, by: alert.by });
      return { heading: t('fights', values), why, to: keyPage };
    }
    case 'all-stuck':
    case 'all-busy': {
      const more = alert.keys - alert.running.length;
      const keys = [...list(alert.running.map(keyLink)), more > 0 && t('andMoreKeys', { n: more })];
      const why = t(runsProgram ? 'programRunsFor' : `${code}.why`, { keys });
      return { heading: t(`${code}.heading`, values), why, to: keysIn('running') };
    }
    case 'slow':
      return { heading: t('runsLong', values), to: keyPage };
    case 'behind':
    case 'catching-up':
    case 'backlog': {
      const heading = t(`${code}.heading`, { ...values, left: roughDuration(alert.left) });
      return { heading, why: explainBacklog(alert, values), to: keysIn(queuedState(affected[0])) };
    }
    case 'missing-object':
      if (alert.key) return { heading: t('lacksOne', values), why: t('lacksWhy'), to: keyPage };
      return { heading: t('lacksMany', values), why: t('lacksSuchAs', values), to: keysIn(code) };
    case 'stopping': {
      const { running = 0, unfinished = 0, unreconciled = 0, outdated = 0 } = affected[0].keys;
      const why = t('stoppingWhy', { running, undone: unfinished + unreconciled + outdated });
      const to = keysIn('running,unfinished,unreconciled,outdated');
      return { heading: t('stopping.heading', values), why, to };
    }
    case 'dry-run':
      return { heading: t('dry-run.heading', values), to: keysIn(code) };
    case 'stopped':
    case 'starting':
      return { heading: t(`${code}.heading`, values), to: informersPage };
    case 'not-elected':
      return { heading: t(`${code}.heading`, values), why: t('notElectedWhy'), to: informersPage };
    case 'unobserved': {
      const why = list(alert.unobserved.map(c => t('unobservedRuns', c)));
      return { heading: t('unobserved', values), why, to: informersPage };
    }
    case 'lease-unusable':
    case 'taking-over':
    case 'no-worker': {
      const all = affected[0].leases.length;
      const text = code === 'no-worker' && all > 1 ? 'nobodyWorksOn' : `${code}.heading`;
      const heading = t(text, { ...values, n: alert.leases.length, all, leases: alert.leases[0] });
      return { heading, why: error, to: keysIn('elsewhere') };
    }
    case 'waiting':
      return { heading: t('keysWait', values), why: error, to: keysIn('waiting') };
    case 'overrun':
      return { heading: t('overrun', values), why: t('overrunWhy', values), to: informersPage };
    default: {
      // The other codes are states of an informer that receives nothing.
      const heading = alert.informer ? t('informerIs', values) : displayName(code);
      const effect = names.length ? explainOutage(alert, affected, values) : error;
      const lease = alert.leases && t('andNoLeader', values);
      return { heading, why: [effect, lease], to: informersPage };
    }
  }
}

// explainCluster is explain for the one line of a cluster whose informers fail.
function explainCluster(alert, controllers, values) {
  const { host, error } = alert;
  const heading = t('informerIs', { ...values, informer: host });
  const to = link('informers', { host });
  if (!controllers.length && error) return { heading, why: truncate(error), to };

  const effect = controllers.length
    ? explainOutage(alert, controllers, values)
    : displayName(alert.code);
  const lease = alert.leases && t('andNoLeader', values);
  return { heading, why: [t('clusterFails', values), effect, lease], to };
}

// alertValues returns the values for the placeholders in the texts of an alert.
function alertValues(alert, controllers, state) {
  const { informer, moreInformers } = alert;
  return {
    informer: moreInformers ? t('andMoreInformers', { informer, n: moreInformers }) : informer,
    key: alert.key && qualifiedTitle(alert.key),
    age: alert.since && age(alert.since, state),
    object: alert.object,
    leases: list(alert.leases || []),
    state: html`<span class="lower">${displayName(alert.code)}</span>`,
    n: alert.keys,
    controllers: list(controllers),
    c: controllers.length,
    time: alert.since && clock(alert.since),
  };
}

function explainBacklog(alert, values) {
  if (!alert.perSecond) return t(alert.since ? 'backlogWhy' : 'backlogLength', values);

  const { queued = 0, runs = 0 } = alert.perSecond;
  return t('backlogRates', { ...values, come: rate(queued), done: rate(runs) });
}

function explainOutage(alert, controllers, values) {
  const blocksStart = controllers.some(c => c.state === 'not-started');
  if (blocksStart) return t(alert.keys ? 'blocksKeys' : 'blocks', values);
  if (alert.stale) return t(alert.keys ? 'staleKeys' : 'waitsForCache', values);
  return t('blind', values);
}

// queuedState selects the keys that may be in a controller's queue.
const queuedState = c => (c?.lengthOnly ? 'queued,unreconciled,outdated,retrying' : 'queued');
const list = names => names.flatMap((name, n) => (n ? [t('and'), name] : [name]));

// ---- From the API server to the workers

function flowHeading({ controllers, informers }) {
  if (!controllers.length) return t('informers');
  return t(informers.length ? 'flow' : 'controllers');
}

function flow(state) {
  const informers = busiest(sortedInformers(state), 15, informerWeight).map(i =>
    informerBox(i, state),
  );
  const controllers = busiest(state.controllers, 8, controllerWeight).map(c =>
    controllerBox(c, state),
  );
  const controllerStack = stack(controllers, state.controllers.length, 'keys');
  if (!informers.length && controllers.length) return controllerStack;

  const column = (heading, body) => html`<div class="column"><h3>${t(heading)}</h3> ${body}</div>`;
  return html`<div class="flow">
    ${column('apiServer', serverBox(state))}
    ${column('informers', stack(informers, state.informers.length, 'informers'))}
    ${controllers.length > 0 && column('controllers', controllerStack)}
    <svg class="wires" data-own aria-hidden="true"></svg></div>`;
}

// stack shows boxes. If they are fewer than total, it links to the view that
// has the rest.
function stack(boxes, total, view) {
  const n = total - boxes.length;
  const more = n > 0 && html`<a class="soft" href="${link(view)}">${t('moreNotShown', { n })}</a>`;
  return html`<div class="stack">${boxes}${more}</div>`;
}

function serverBox({ server, clusters, informers }) {
  const name = clusters ? t('nClusters', { n: clusters }) : server;
  const address = name && html`<b>${name}</b><br>`;
  const events = informers.reduce((sum, i) => sum + (i.eventsPerSecond || 0), 0);
  const figure = informers.length ? rate(events) : '–';
  return html`<div class="api">${address}${figure} ${soft(t('eventsPerSecond'))}</div>`;
}

// An item with this weight is shown however long its list is.
const troubleWeight = 1e9;

const informerWeight = i => (tone(i.state) ? troubleWeight : i.eventsPerSecond || 0);

function controllerWeight(c) {
  const isInTrouble = tone(c.state) || failedKeys(c) > 0;
  return isInTrouble ? troubleWeight : c.keys.queued || 0;
}

// sortedInformers sorts informers as their controllers are, so that few wires
// cross.
function sortedInformers({ informers, controllers }) {
  // A Map keeps the last value of a key, so reversing keeps each informer's
  // first controller.
  const uses = controllers.flatMap((c, n) => c.handlers.map(h => [h.informer, n]));
  const firstUser = new Map(uses.reverse());

  const position = i => firstUser.get(i.id) ?? controllers.length;
  return [...informers].sort((a, b) => position(a) - position(b));
}

// busiest returns the heaviest items of a long list, in its order: n of them,
// or more if more are in trouble.
function busiest(list, n, weight) {
  if (list.length <= n) return list;
  const heaviest = [...list]
    .sort((a, b) => weight(b) - weight(a))
    .filter((item, place) => place < n || weight(item) === troubleWeight);
  return list.filter(item => heaviest.includes(item));
}

function informerBox(i, state) {
  const hiddenState = html`<span class="hidden">${displayName(i.state)}</span>`;
  const mark = html`<span class="${tone(i.state)}">${icon(i.state)}${hiddenState}</span>`;

  return html`<a class="informer ${tone(i.state)}-edge" data-key="${i.id}" data-informer="${i.id}"
      href="${link('informers')}">
    ${mark}<b class="cut" title="${i.id}">${i.id}</b>
    ${informerStatus(i, state)}</a>`;
}

function informerStatus(i, state) {
  if (tone(i.state)) {
    const text = i.failingClusters
      ? t('failsInClusters', { failing: i.failingClusters, all: i.clusters })
      : t('stateFor', { state: displayName(i.state), age: age(i.since, state) });
    return html`<span class="${tone(i.state)}">${text}</span>`;
  }

  return html`${soft(t(i.state === 'listing' ? 'soFar' : 'objects', { n: i.objects || 0 }))}
    <span class="num">${rate(i.eventsPerSecond || 0)}${soft(t('perSecond'))}</span>`;
}

// Under controller-runtime, a controller also waits for informers that send it
// nothing.
const knownSources = c => c.handlers.filter(h => h.synced || !c.foreignQueue);

function controllerBox(c, state) {
  // Waiting for informers that are still listing is a normal start, so it is
  // not shown as an error.
  const waits = c.state === 'not-started' && c.waitsFor?.length > 0;
  const isStarting =
    waits && state.informers.every(i => !c.waitsFor.includes(i.id) || i.state === 'listing');
  const status = isStarting ? 'listing' : c.state;

  let statusText = displayName(c.state);
  if (waits) {
    statusText = t('waitsFor', { informer: list(c.waitsFor) });
  } else if (c.state === 'standby' && c.others) {
    statusText = t('standbyFor', { others: list(c.others), o: c.others.length });
  }

  const kind = c.kind !== c.name && (c.objectKind || c.kind);
  const sources = knownSources(c).map(h => h.informer);
  const from = sources.length > 0 && t('from', { informers: list(sources) });

  return html`<div class="controller ${tone(status)}-edge" data-key="${c.name}"
      data-controller="${c.name}">
    <div class="row"><h4>${c.name}</h4>
      <span class="soft">${kind} <span class="from">${from}</span></span>
      ${countedStates.map(state => c.keys[state] > 0 && keyCount(c, state))}
      <span class="push">${stateLabel(status, statusText)}</span></div>
    ${gauges(c, state)}</div>`;
}

const countedStates = [
  'stuck',
  'failing',
  'parked',
  'abandoned',
  'filter-failed',
  'unfinished',
  'not-ready',
  'waiting',
  'missing-object',
  'unreconciled',
  'scheduled',
  'elsewhere',
];

function keyCount(c, state) {
  const label = html`<span class="lower">${displayName(state)}</span>`;
  return html`<a href="${link('keys', { state, controller: c.name })}">
    ${stateLabel(state, t('keysInState', { n: c.keys[state], state: label }))}</a>`;
}

function gauges(c, state) {
  const gauge = (name, value) => html`<div><dt>${t(name)}</dt><dd>${value}</dd></div>`;
  const unknown = html`<small>${t('notKnown')}</small>`;

  const { running = 0, queued = 0 } = c.keys;
  const queueURL = link('keys', { state: queuedState(c), controller: c.name });
  const depth = html`<a href="${queueURL}">${number(queued)}</a>`;
  const oldest = c.oldestQueued ? age(c.oldestQueued, state) : '–';
  const runs = html`${rate(c.perSecond?.runs || 0)}<small>${t('perSecond')}</small>`;
  const handled = c.lastHandled ? t('ago', { age: age(c.lastHandled, state) }) : '–';

  return html`<dl class="gauges">
    ${gauge('depth', html`${depth} ${sparkline(c.history?.depth, t('depth'))}`)}
    ${gauge('oldest', c.lengthOnly ? unknown : oldest)}
    ${gauge('busy', c.workers ? busyWorkers(running, c.workers) : unknown)}
    ${gauge('rate', html`${runs} ${sparkline(c.history?.runs, t('rate'))}`)}
    ${!c.foreignQueue && gauge('handled', handled)}
  </dl>`;
}

function busyWorkers(running, workers) {
  const count = html`<small>${t('of', { n: running, all: workers })}</small>`;
  if (workers > 12) return count;

  const slot = (_, n) => html`<i class="${n < running && 'full'}"></i>`;
  return html`<span class="slots">${Array.from({ length: workers }, slot)}</span>${count}`;
}

// sparkline draws a number over the last minutes. It begins at zero and answers
// "is it growing?".
function sparkline(values, label) {
  if (!(values?.length > 1)) return '';

  const top = Math.max(...values, 1);
  const points = values.map((value, n) => {
    const x = (n * 72) / (values.length - 1);
    const y = 18.5 - (value / top) * 17;
    return `${x.toFixed(1)},${y.toFixed(1)}`;
  });

  const line = html`<polyline points="${points.join(' ')}"/>`;
  return html`<svg class="spark" viewBox="0 0 72 20" role="img"
    aria-label="${label}">${line}</svg>`;
}

// drawWires joins the boxes that are on the screen: the API server to
// informers, informers to controllers.
export function drawWires(state) {
  const svg = document.querySelector('.wires');
  if (!svg?.clientWidth) return;

  const origin = svg.getBoundingClientRect();
  const informers = measureBoxes('informer', origin);
  const controllers = measureBoxes('controller', origin);
  const serverRight = document.querySelector('.api').getBoundingClientRect().right - origin.left;

  const byId = new Map(state.informers.map(i => [i.id, i]));
  const fromServer = [...informers].map(([id, box]) => serverWire(byId.get(id), serverRight, box));
  const toControllers = state.controllers
    .filter(c => controllers.has(c.name))
    .map(c => controllerWires(c, controllers.get(c.name), informers, byId, state));
  svg.innerHTML = html`${fromServer}${toControllers}`.text;
}

// measureBoxes returns the positions of the boxes of a kind by name, relative
// to origin.
function measureBoxes(kind, origin) {
  const boxes = new Map();
  for (const element of document.querySelectorAll(`[data-${kind}]`)) {
    const { left, right, top, height } = element.getBoundingClientRect();
    boxes.set(element.dataset[kind], {
      left: left - origin.left,
      right: right - origin.left,
      top: top - origin.top,
      height,
    });
  }
  return boxes;
}

function wire(i, path, isAffected = true) {
  const width = 1 + Math.log10(1 + (i.eventsPerSecond || 0)) * 1.2;
  return html`<path class="${isAffected && tone(i.state) && 'broken'}" stroke-width="${width}" d="${path}"/>`;
}

function serverWire(i, serverRight, box) {
  const y = box.top + box.height / 2;
  const middle = (serverRight + box.left) / 2;
  return html`${wire(i, `M${serverRight} ${y}H${box.left}`)}
    ${tone(i.state) && html`<path class="cross" d="M${middle - 4} ${y - 4}l8 8m0 -8l-8 8"/>`}`;
}

function controllerWires(c, to, informerBoxes, informersById, state) {
  // The failure of one cluster does not cut off the controllers of the others.
  const isAffected = !c.host || state.attention.some(alert => alert.host === c.host);

  // The wires arrive in the order of their informers, so that they do not cross
  // each other.
  const sources = knownSources(c).filter(h => informerBoxes.has(h.informer));
  sources.sort((a, b) => informerBoxes.get(a.informer).top - informerBoxes.get(b.informer).top);

  return sources.map(({ informer, pending }, n) => {
    const from = informerBoxes.get(informer);
    const startY = from.top + from.height / 2;
    const endY = to.top + (to.height * (n + 1)) / (sources.length + 1);
    const bend = (to.left - from.right) / 2;
    const controlPoints = `${from.right + bend} ${startY} ${to.left - bend} ${endY}`;
    const curve = `M${from.right} ${startY}C${controlPoints} ${to.left - 5} ${endY}`;

    const arrowhead = html`<path d="M${to.left - 8} ${endY - 3.5}l5 3.5 -5 3.5"/>`;
    const count = t('pending', { n: pending });
    const labelY = endY + (startY < endY ? 14 : -9);
    const label = html`<text x="${to.left - 12}" y="${labelY}">${count}</text>`;
    return html`${wire(informersById.get(informer), curve, isAffected)} ${arrowhead} ${pending > 0 && label}`;
  });
}

// ---- The last runs

let shownRuns = []; // the runs as they stand on the page

const runID = run => `${run.key} ${run.ended}`;

function lastRunsSection({ runs = [] }) {
  const isPaused = isHeld();
  if (!isPaused) shownRuns = runs;

  // The state has only the last runs, so there may be more new ones than it shows.
  const shown = new Set(shownRuns.map(runID));
  const n = runs.filter(run => !shown.has(runID(run))).length;
  const paused = isPaused && pausedLabel(n > 0 && n === runs.length ? `${n}+` : n);

  return html`<section><h2>${t('lastRuns')} ${paused}</h2>
    ${shownRuns.length ? lastRuns() : note(t('noRuns'))}</section>`;
}

function lastRuns() {
  const th = (column, classes) => html`<th class="${classes}">${t(column)}</th>`;
  const headers = html`${th('time', 'c-time')}${th('key', 'c-key')}<th>${t('cause')}</th>
    ${th('result', 'c-state')}${th('waited', 'c-num num')}${th('ran', 'c-num num')}`;
  return html`<table class="runs cards"><thead><tr>${headers}</tr></thead>
    <tbody data-holds>${shownRuns.map(runRow)}</tbody></table>`;
}

function runRow(run) {
  const waited = cell('waited', run.waitUnknown ? '–' : duration(run.waited));
  return html`<tr data-key="${runID(run)}">
    <td class="soft">${clock(run.ended)}</td><td class="name cut">${keyLink(run.key)}</td>
    <td class="wide"><span class="cut">${causeSummary(mainCause(run, run.key))}</span></td>
    <td class="c-state">${outcome(run)}</td>${waited}${cell('ran', duration(run.duration))}</tr>`;
}
