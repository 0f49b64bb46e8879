// One key: the answer to "why is it not reconciled?", how far its newest change
// has come, its runs, its object.

import { html } from './html.js';
import { t } from './text.js';
import {
  acceptsRequeue,
  age,
  causeSummary,
  change,
  clock,
  displayName,
  duration,
  editOf,
  hasSucceeded,
  icon,
  isOnlyTerminating,
  keyState,
  link,
  loopFacts,
  mainCause,
  namespacedName,
  note,
  outcome,
  roughDuration,
  soft,
  splitID,
  stateLabel,
  title,
  tone,
  until,
  value,
} from './parts.js';

export function keyView(k, mayRequeue) {
  const { controller } = splitID(k.id);
  return html`${breadcrumbs(controller)}
    ${heading(k, mayRequeue)}
    ${summary(k, controller, mayRequeue)}
    ${k.stack && stackSection(k)}
    ${k.steps?.received && html`<ol class="steps">${steps(k).map(stepView)}</ol>`}
    ${k.dropped?.unreconciled && unreconciledSection(k)}
    ${k.reads && readsSection(k)}
    <div class="halves">
      ${runsSection(k)}
      ${k.kind && objectSection(k)}</div>`;
}

const isDeleted = k => k.state === 'done' && k.kind && !k.object;

const wasNotReady = k => k.runs?.[0]?.outcome === 'not-ready';

function canRunSooner(k) {
  const isDue = k.state === 'running' || (k.state === 'queued' && k.class === 'urgent');
  return acceptsRequeue(k) && !isDue;
}

function heading(k, mayRequeue) {
  const state = !isDeleted(k) && keyState(k);
  const runNow = html`<button class="main" data-do="requeueOne" data-id="${k.id}"
    data-state="${k.state}">${t('runNow')}</button>`;

  return html`<div class="row"><h1 tabindex="-1">${title(k.id)}</h1>${soft(k.kind)}${state}
    <span class="push row"><button data-do="copy">${t('copyLink')}</button>
      ${mayRequeue && canRunSooner(k) && runNow}</span></div>`;
}

const paragraph = (text, values) => html`<p>${t(text, values)}</p>`;
const informersLink = text => html`<a href="${link('informers')}">${text}</a>`;

function summary(k, controller, mayRequeue) {
  const headline = explain(k, controller, mayRequeue);
  const isStillFailing = k.failing && (k.state === 'queued' || k.state === 'unfinished');
  const error = k.error && html`<code>${k.error}</code>`;

  return html`<div class="answer ${summaryTone(k)}-edge"><p><b>${headline}</b></p>
    ${isStillFailing && paragraph('stillFailing', { n: k.tries || 1 })}${error}
    ${k.object?.finalizers && finalizersView(k.object.finalizers)}
    ${k.changed && k.state !== 'outdated' && paragraph('hasChanged')}
    ${k.frequentRuns && paragraph('runsOften', { key: title(k.id), n: k.frequentRuns })}
    ${k.missingObject && paragraph('hasReadMissing', { object: html`<b>${k.missingObject}</b>` })}
    ${k.unwatchedChildren?.map(child => unwatchedView(child, k))}
    ${k.loop && paragraph('isLoop', { facts: loopFacts(k.loop) })}
    ${k.class && !k.waitsFor && classView(k)}
    ${k.stale?.map(cache => staleView(cache, k))}</div>`;
}

function summaryTone(k) {
  if (k.waitsFor) return 'bad';
  return tone(k.stuck ? 'stuck' : k.state) || tone(k.loop ? 'loop' : k.failing && 'failing');
}

function finalizersView(names) {
  const finalizers = html`<code>${names.join(', ')}</code>`;
  return paragraph('waitsForFinalizers', { n: names.length, finalizers });
}

function classView(k) {
  const values = { class: displayName(`class.${k.class}`), lane: k.lane };
  return html`<p class="soft place">${t(k.lane ? 'classAndLane' : 'classOnly', values)}</p>`;
}

function staleView({ informer, since }, k) {
  const values = { informer: informersLink(informer), age: age(since, k) };
  return html`<p class="bad">${t('outOfDate', values)}</p>`;
}

function stackSection(k) {
  let hint = 'stackPanic';
  if (k.stuck) hint = 'stackTime';
  else if (k.state === 'running') hint = 'stackRecent';

  return html`<section class="stuck"><h2>${t('stack')} ${soft(t(hint))}</h2>
    <pre class="yaml" tabindex="0" aria-label="${t('stack')}">${k.stack}</pre></section>`;
}

function unreconciledSection(k) {
  const hint = t('droppedCount', { n: k.dropped.count, age: age(k.dropped.last, k) });
  return html`<section class="unreconciled"><h2>${t('changesWithoutRun')} ${soft(hint)}</h2>
    <ul>${k.dropped.unreconciled.map(causeView)}</ul></section>`;
}

function readsSection(k) {
  const more = k.moreReads && html`<li class="soft">${t('moreReads', { n: k.moreReads })}</li>`;
  return html`<section class="reads"><h2>${t('reads')} ${soft(t('readsHint'))}</h2>
    <ul>${k.reads.map(readView)}${more}</ul></section>`;
}

function runsSection(k) {
  return html`<section><h2>${t('runs')} ${soft(k.runs?.length > 1 && t('newestFirst'))}</h2>
    ${k.runs?.length ? runs(k) : note(t('noRuns'))}</section>`;
}

function objectSection(k) {
  const hint = k.object && t('asStored', { version: k.object.resourceVersion });
  return html`<section><h2>${t('object')} ${soft(hint)}</h2>
    ${k.object ? objectView(k) : note(t('noObject'))}</section>`;
}

// noKeyView is shown when the program does not know the key.
export function noKeyView(id, error) {
  const texts = { 'not-synced': 'notSynced', 'not-watched': 'notWatched' };
  const headline = t(texts[error.code] || 'mayExist', { key: title(id) });
  return html`${breadcrumbs(splitID(id).controller)}<h1 tabindex="-1">${title(id)}</h1>
    <div class="answer"><p><b>${headline}</b></p><code>${error.message}</code></div>`;
}

const breadcrumbs = controller => html`<p class="soft"><a href="${link('keys')}">${t('keys')}</a> /
  <a href="${link('keys', { controller })}">${controller}</a></p>`;

// explain says in a sentence or two why a key is or is not reconciled.
function explain(k, controller, mayRequeue) {
  const values = {
    age: age(k.since, k),
    due: k.next && until(k.next, k),
    n: k.tries,
    byHand: mayRequeue && t('orByHand'),
  };

  if (k.stuck) return t('isStuck', values);
  if (k.limited && !wasNotReady(k)) return t('isLimited', values);
  if (isOnlyTerminating(k)) return t('isTerminating');

  switch (k.state) {
    case 'done':
      return explainDone(k, values);
    case 'running':
      return t(k.tries && !wasNotReady(k) ? 'isRunningAgain' : 'isRunning', values);
    case 'queued':
      return explainQueued(k, controller, values);
    case 'retrying':
      return t(k.next ? 'isRetrying' : 'isRetryingLater', values);
    case 'not-ready':
      return t('isNotReady', values);
    case 'unreconciled':
      return t('isUnreconciled');
    case 'outdated':
      return t(controller.state === 'stopping' ? 'hasChanged' : 'isOutdated');
    case 'elsewhere':
      return t(k.holder ? 'isElsewhere' : 'isVacant', k);
    case 'abandoned':
      return t('isAbandoned');
    case 'unfinished':
      return t('isUnfinished');
    case 'filter-failed':
      return t('hasFilterFailed');
    case 'dry-run':
      return t('isDryRun');
    case 'parked':
      return t('isParked', values);
    case 'scheduled':
      if (k.loop) return t('isResting');
      if (!k.next) return t('after');
      return t(k.runs[0]?.outcome === 'requeued' ? 'isScheduled' : 'isDelayed', values);
    case 'waiting':
      return t('isWaiting');
    case 'skipped':
      return k.dropped ? t('isDropped', { n: k.dropped.count }) : t('isSkipped');
    default:
      return displayName(k.state);
  }
}

function explainDone(k, values) {
  if (!k.kind) return t('hasSucceeded', values);
  if (!k.object) {
    const texts = { deleted: 'isDeleted', unselected: 'isUnselected' };
    return t(texts[k.runs[0]?.absence] || 'isAbsent', values);
  }

  if (k.dropped?.unreconciled) return t('isChangedSince');
  if (!k.since) return t('isLongDone', values);
  return t(k.changed || k.stale ? 'hasSucceeded' : 'isDone', values);
}

function explainQueued(k, controller, values) {
  if (k.waitsFor) {
    return t('isBlocked', { controller, informer: informersLink(k.waitsFor.join(', ')) });
  }

  const position = t(k.ahead ? 'isQueuedBehind' : 'isQueued', { ...values, n: k.ahead });
  const estimate = k.wait > 0 && [t('space'), t('expectedWait', { wait: roughDuration(k.wait) })];
  return [position, estimate];
}

// steps says how far the newest change has come. The first step that is not
// done tells why the key is not reconciled.
function steps(k) {
  const order = ['stored', 'delivered', 'queued', 'started'];
  const reached = order.filter(name => k.steps[name] !== undefined);
  const list = [
    step('done', t('received'), clock(k.steps.received)),
    ...reached.map(name => step('done', stepName(name), after(k.steps[name]))),
  ];
  if (k.steps.ended !== undefined) return [...list, resultStep(k), ...stepsAfterRun(k)];

  // A key that is queued or running has not finished the last step that it has
  // reached.
  if (isActive(k)) list[list.length - 1] = activeStep(k);
  if (k.waitsFor) {
    const detail = t('waitsFor', { informer: k.waitsFor.join(', ') });
    list.push(step('not-started', t('not-started'), detail));
  }
  if (k.state === 'waiting') list.push(step('waiting', t('waiting')));
  if (k.state === 'unfinished') list.push(step('unfinished', t('unfinished')));
  if (k.state === 'skipped') list.push(step('skipped', t('dropped')));

  const remaining = [...order.slice(reached.length), 'succeeded'];
  return [...list, ...remaining.map(name => step('toCome', stepName(name)))];
}

function resultStep(k) {
  const [last] = k.runs;
  if (hasSucceeded(last)) return step('done', t('succeeded'), after(k.steps.ended));
  if (last?.outcome === 'interrupted') return step('stopped', t('interrupted'));
  if (['not-ready', 'dry-run'].includes(last?.outcome)) return step(last.outcome, t(last.outcome));
  return step('failed', t('failed'), k.tries && t('times', { n: k.tries }));
}

function stepsAfterRun(k) {
  const list = [];
  if (isActive(k)) list.push(activeStep(k));
  if (k.next) {
    const detail = k.limited ? t('limited') : t('in', { due: until(k.next, k) });
    list.push(step(k.state, t('nextRun'), detail));
  }
  if (k.state === 'waiting') list.push(step('waiting', t('waiting')));
  if (k.state === 'unfinished') list.push(step('unfinished', t('unfinished')));
  if (k.state === 'parked') list.push(step('parked', t('noNextRun'), t('untilChange')));
  return list;
}

function stepView(s) {
  const mark = html`<span class="${tone(s.icon)}">${icon(s.icon)}</span>`;
  return html`<li class="${s.icon === 'toCome' && 'to-come'}">
    ${mark}<b>${s.title}</b> ${soft(s.detail)}</li>`;
}

const step = (icon, title, detail) => ({ icon, title, detail });
const isActive = k => k.state === 'running' || k.state === 'queued';
const activeStep = k => step(k.state, t(k.state), t('forAge', { age: age(k.since, k) }));

const after = seconds =>
  seconds < 0.00005 ? t('atOnce') : t('afterAge', { age: duration(seconds) });
const stepName = step => t(step === 'queued' ? 'enqueued' : step);

// opened.run is the run that is unfolded at first: that of the newest edit, or else
// the newest with a diff. It is chosen when another key is shown, so a later run
// unfolds by itself only if it is for an edit of the key's own object.
let opened = {};

function runs(k) {
  const hasDiff = cause => cause?.diff?.length > 0;
  const ownEdit = k.runs.find(run => hasDiff(editOf(run, k.id)));
  if (opened.id !== k.id) {
    const edit = ownEdit ?? k.runs.find(run => hasDiff(editOf(run)));
    opened = { id: k.id, run: edit ?? k.runs.find(run => run.causes?.some(hasDiff)) };
  }

  return k.runs.map(run =>
    runView(run, k.id, run === ownEdit || run.started === opened.run?.started),
  );
}

function runView(run, id, isOpen) {
  if (run.gap) return html`<p class="gap soft">${t('moreRuns', { n: run.gap })}</p>`;

  const moreCauses = run.causes?.length > 1 && html` ${soft(`+${run.causes.length - 1}`)}`;
  const waited = !run.waitUnknown && t('waitedFor', { age: duration(run.waited) });
  const error = run.error && html`<p class="error">${run.error}</p>`;

  return html`<details class="run" data-key="${run.started}" ${isOpen && html`open`}>
    <summary>${soft(clock(run.started))} ${outcome(run)}
      <span class="cause">${causeSummary(mainCause(run, id))}${moreCauses}</span>
      <span class="num soft">${waited}</span>
      <span class="num">${t('ranFor', { age: duration(run.duration) })}</span></summary>
    <div class="inside"><ul>${run.causes?.map(causeView)}</ul>${error}</div></details>`;
}

const causeView = cause => html`<li>${cause.kind ? change(cause) : causeSummary(cause)}
  ${cause.merged > 1 && soft(t('merged', { n: cause.merged }))}
  ${cause.diff?.length > 0 && diffTable(cause.diff)}</li>`;

const diffTable = diff => html`<table class="diff"><tbody>${diff.map(diffRow)}</tbody></table>`;

const diffRow = d => html`<tr>
  <td>${d.path}</td><td><del>${value(d.old)}</del></td><td>→</td><td>${value(d.new)}</td></tr>`;

const objectLabel = object => html`${object.kind} <b>${namespacedName(object)}</b>`;

function unwatchedView(child, k) {
  const selectorView = (selector, n) => html`${n > 0 && t('orSelector')}<code>${selector}</code>`;
  return paragraph('hasUnwatchedChild', {
    child: objectLabel(child),
    age: age(child.written, k),
    selectors: child.selectors.map(selectorView),
  });
}

function readView(read) {
  const { kind, namespace, list, selector, empty } = read;
  const result = empty && stateLabel('missing-object', t(list ? 'isEmpty' : 'isMissing'));
  if (!list) return html`<li>${objectLabel(read)} ${result}</li>`;

  const scope = t(namespace ? 'listIn' : 'listOfAll', { kind, namespace });
  return html`<li>${scope} ${selector && html`<code>${selector}</code>`} ${result}</li>`;
}

const objectView = k => html`${k.kind === 'Secret' && html`<p class="soft">${t('redacted')}</p>`}
  <pre class="yaml" tabindex="0" aria-label="YAML">${yaml(k.object.yaml)}</pre>`;

// yaml shows names in a softer colour than their values. A long text stays
// plain: browsers are slow at painting many elements.
function yaml(text) {
  const lines = text.trimEnd().split('\n');
  if (lines.length > 1000) return text;

  return lines.map(line => {
    const [, name, rest] = line.match(/^((?:[\s-]*[^\s:"'][^:]*:(?=\s|$))?)(.*)$/s);
    return html`<i>${name}</i>${rest}\n`;
  });
}
