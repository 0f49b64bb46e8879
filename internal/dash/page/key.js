// One key: the answer to "why is it not reconciled?", how far its newest change has come, its runs, its object.

import { html } from './html.js';
import { t } from './text.js';
import {
  about,
  age,
  because,
  change,
  clock,
  icon,
  isOnlyTerminating,
  keyState,
  link,
  loopFacts,
  name,
  outcome,
  span,
  split,
  title,
  tone,
  until,
  value,
  word,
} from './parts.js';

export function keyView(k, mayRequeue) {
  const { controller } = split(k.id);
  const deleted = k.state === 'done' && k.kind && !k.object;
  const edge = k.waitsFor
    ? 'bad'
    : tone(k.stuck ? 'stuck' : k.state) || tone(k.loop ? 'loop' : k.failing && 'failing');
  const canRunSooner =
    k.state === 'queued'
      ? k.class !== 'urgent' && !k.waitsFor
      : !deleted && !/^(running|elsewhere|abandoned)$/.test(k.state);
  return html`${crumbs(controller)}
    <div class="row"><h1 tabindex="-1">${title(k.id)}</h1><span class="soft">${k.kind}</span>${!deleted && keyState(k)}
      <span class="push row"><button data-do="copy">${t('copyLink')}</button>
        ${
          mayRequeue &&
          canRunSooner &&
          html`<button class="main" data-do="requeueOne" data-id="${k.id}"
          data-state="${k.state}">${t('runNow')}</button>`
        }</span></div>
    <div class="answer ${edge}-edge"><p><b>${answer(k, controller, mayRequeue)}</b></p>
      ${k.failing && k.state === 'queued' && html`<p>${t('stillFailing', { n: k.tries || 1 })}</p>`}${k.error && html`<code>${k.error}</code>`}
      ${k.object?.finalizers && html`<p>${t('waitsForFinalizers', { n: k.object.finalizers.length, finalizers: html`<code>${k.object.finalizers.join(', ')}</code>` })}</p>`}
      ${k.changed && k.state !== 'outdated' && html`<p>${t('hasChanged')}</p>`}
      ${k.frequentRuns && html`<p>${t('runsOften', { key: title(k.id), n: k.frequentRuns })}</p>`}
      ${k.missingObject && html`<p>${t('hasReadMissing', { object: html`<b>${k.missingObject}</b>` })}</p>`}
      ${k.unwatchedChildren?.map(child => unwatchedView(child, k))}
      ${k.loop && html`<p>${t('isLoop', { facts: loopFacts(k.loop) })}</p>`}
      ${k.class && !k.waitsFor && html`<p class="soft place">${t(k.lane ? 'classAndLane' : 'classOnly', { class: name(`class.${k.class}`), lane: k.lane })}</p>`}
      ${k.stale?.map(s => html`<p class="bad">${t('outOfDate', { informer: html`<a href="${link('informers')}">${s.informer}</a>`, age: age(s.since, k) })}</p>`)}</div>
    ${
      k.stack &&
      html`<section class="stuck"><h2>${t('stack')} <span class="soft">${t(k.stuck ? 'stackTime' : k.state === 'running' ? 'stackRecent' : 'stackPanic')}</span></h2>
      <pre class="yaml" tabindex="0" aria-label="${t('stack')}">${k.stack}</pre></section>`
    }
    ${
      k.steps?.received &&
      html`<ol class="steps">${steps(k).map(
        s => html`<li class="${s.icon === 'toCome' && 'to-come'}">
      <span class="${tone(s.icon)}">${icon(s.icon)}</span><b>${s.title}</b> <span class="soft">${s.detail}</span></li>`,
      )}</ol>`
    }
    ${
      k.dropped?.unreconciled &&
      html`<section class="unreconciled"><h2>${t('changesWithoutRun')}
      <span class="soft">${t('droppedCount', { n: k.dropped.count, age: age(k.dropped.last, k) })}</span></h2>
      <ul>${k.dropped.unreconciled.map(causeView)}</ul></section>`
    }
    ${
      k.reads &&
      html`<section class="reads"><h2>${t('reads')} <span class="soft">${t('readsHint')}</span></h2>
      <ul>${k.reads.map(readView)}${k.moreReads && html`<li class="soft">${t('moreReads', { n: k.moreReads })}</li>`}</ul></section>`
    }
    <div class="halves">
      <section><h2>${t('runs')} <span class="soft">${k.runs?.length > 1 && t('newestFirst')}</span></h2>
        ${k.runs?.length ? runs(k) : html`<p class="soft">${t('noRuns')}</p>`}</section>
      ${
        k.kind &&
        html`<section><h2>${t('object')} <span class="soft">${k.object && t('asStored', { version: k.object.resourceVersion })}</span></h2>
        ${k.object ? object(k) : html`<p class="soft">${t('noObject')}</p>`}</section>`
      }</div>`;
}

// noKeyView is shown when the program does not know the key.
export const noKeyView = (
  id,
  error,
) => html`${crumbs(split(id).controller)}<h1 tabindex="-1">${title(id)}</h1>
  <div class="answer"><p><b>${t({ 'not-synced': 'notSynced', 'not-watched': 'notWatched' }[error.code] || 'mayExist', { key: title(id) })}</b></p><code>${error.message}</code></div>`;

const crumbs = controller => html`<p class="soft"><a href="${link('keys')}">${t('keys')}</a> /
  <a href="${link('keys', { controller })}">${controller}</a></p>`;

// answer says in a sentence or two why a key is or is not reconciled.
function answer(k, controller, mayRequeue) {
  const values = {
    age: age(k.since, k),
    due: k.next && until(k.next, k),
    n: k.tries,
    byHand: mayRequeue && t('orByHand'),
  };
  if (k.stuck) return t('isStuck', values);
  if (k.limited) return t('isLimited', values);
  if (isOnlyTerminating(k)) return t('isTerminating');
  switch (k.state) {
    case 'done':
      if (!k.kind) return t('hasSucceeded', values);
      if (k.object && k.dropped?.unreconciled) return t('isChangedSince');
      if (k.object && k.since && (k.changed || k.stale)) return t('hasSucceeded', values);
      return t(
        !k.object
          ? { deleted: 'isDeleted', unselected: 'isUnselected' }[k.runs[0]?.absence] || 'isAbsent'
          : k.since
            ? 'isDone'
            : 'isLongDone',
        values,
      );
    case 'running':
      return t(k.tries ? 'isRunningAgain' : 'isRunning', values);
    case 'queued':
      if (k.waitsFor)
        return t('isBlocked', {
          controller,
          informer: html`<a href="${link('informers')}">${k.waitsFor.join(', ')}</a>`,
        });
      return [
        t(k.ahead ? 'isQueuedBehind' : 'isQueued', { ...values, n: k.ahead }),
        k.wait > 0 && [t('space'), t('expectedWait', { wait: about(k.wait) })],
      ];
    case 'retrying':
      return t(k.next ? 'isRetrying' : 'isRetryingLater', values);
    case 'unreconciled':
      return t('isUnreconciled');
    case 'outdated':
      return t('isOutdated');
    case 'elsewhere':
      return t(k.holder ? 'isElsewhere' : 'isVacant', k);
    case 'abandoned':
      return t('isAbandoned');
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
      return name(k.state);
  }
}

// steps says how far the newest change has come. The first step that is not done tells why the key is not reconciled.
function steps(k) {
  const times = k.steps,
    lasting = t('forAge', { age: age(k.since, k) });
  const done = [{ icon: 'done', title: t('received'), detail: clock(times.received) }];
  const way = ['stored', 'delivered', 'queued', 'started'];
  const reached = way.filter(step => times[step] !== undefined);
  for (const step of reached)
    done.push({ icon: 'done', title: stepName(step), detail: after(times[step]) });
  const toCome = names => names.map(step => ({ icon: 'toCome', title: stepName(step) }));

  if (times.ended === undefined) {
    const last = done.at(-1);
    if (k.state === 'running')
      Object.assign(last, { icon: 'running', title: t('running'), detail: lasting });
    if (k.state === 'queued')
      Object.assign(last, { icon: 'queued', title: t('queued'), detail: lasting });
    if (k.waitsFor)
      done.push({
        icon: 'not-started',
        title: t('not-started'),
        detail: t('waitsFor', { informer: k.waitsFor.join(', ') }),
      });
    if (k.state === 'waiting') done.push({ icon: 'waiting', title: t('waiting') });
    if (k.state === 'skipped') done.push({ icon: 'skipped', title: t('dropped') });
    return [...done, ...toCome([...way.slice(reached.length), 'succeeded'])];
  }

  if (k.tries)
    done.push({ icon: 'failed', title: t('failed'), detail: t('times', { n: k.tries }) });
  else if (k.error && k.state !== 'waiting') done.push({ icon: 'failed', title: t('failed') });
  else done.push({ icon: 'done', title: t('succeeded'), detail: after(times.ended) });
  if (k.state === 'running' || k.state === 'queued')
    done.push({ icon: k.state, title: name(k.state), detail: lasting });
  if (k.next)
    done.push({
      icon: k.state,
      title: t('nextRun'),
      detail: k.limited ? t('limited') : t('in', { due: until(k.next, k) }),
    });
  if (k.state === 'waiting') done.push({ icon: 'waiting', title: t('waiting') });
  if (k.state === 'parked' && !k.next)
    done.push({ icon: 'parked', title: t('noNextRun'), detail: t('untilChange') });
  return done;
}

const after = seconds => (seconds < 0.00005 ? t('atOnce') : t('afterAge', { age: span(seconds) }));
const stepName = step => t(step === 'queued' ? 'enqueued' : step);

let opened = {}; // the run that is open at first: the newest one that says what changed, if there is one

function runs(k) {
  if (opened.id !== k.id)
    opened = { id: k.id, run: k.runs.find(r => r.causes?.some(c => c.diff?.length)) };
  return k.runs.map(run =>
    run.gap
      ? html`<p class="gap soft">${t('moreTries', { n: run.gap })}</p>`
      : html`<details class="run" data-key="${run.started}" ${run.started === opened.run?.started && html`open`}>
      <summary><span class="soft">${clock(run.started)}</span> ${outcome(run)}
        <span class="cut">${because(run.causes?.[0])}${run.causes?.length > 1 && html` <span class="soft">+${run.causes.length - 1}</span>`}</span>
        <span class="num soft">${!run.waitUnknown && t('waitedFor', { age: span(run.waited) })}</span>
        <span class="num">${t('ranFor', { age: span(run.duration) })}</span></summary>
      <div class="inside"><ul>${run.causes?.map(causeView)}</ul>${run.error && html`<p class="error">${run.error}</p>`}</div></details>`,
  );
}

const causeView = cause => html`<li>${cause.kind ? change(cause) : because(cause)}
  ${cause.merged > 1 && html`<span class="soft">${t('merged', { n: cause.merged })}</span>`}
  ${
    cause.diff?.length > 0 &&
    html`<table class="diff"><tbody>${cause.diff.map(
      d => html`<tr>
    <td>${d.path}</td><td><del>${value(d.old)}</del></td><td>→</td><td>${value(d.new)}</td></tr>`,
    )}</tbody></table>`
  }</li>`;

const unwatchedView = ({ kind, namespace, name, written, selectors }, k) =>
  html`<p>${t('hasUnwatchedChild', {
    child: html`${kind} <b>${namespace ? `${namespace}/${name}` : name}</b>`,
    age: age(written, k),
    selectors: selectors.map(
      (selector, n) => html`${n > 0 && t('orSelector')}<code>${selector}</code>`,
    ),
  })}</p>`;

function readView({ kind, namespace, name, list, selector, empty }) {
  const result = empty && word('missing-object', t(list ? 'isEmpty' : 'isMissing'));
  if (!list)
    return html`<li>${kind} <b>${namespace ? `${namespace}/${name}` : name}</b> ${result}</li>`;
  return html`<li>${t(namespace ? 'listIn' : 'listOfAll', { kind, namespace })} ${selector && html`<code>${selector}</code>`} ${result}</li>`;
}

const object = k => html`${k.kind === 'Secret' && html`<p class="soft">${t('redacted')}</p>`}
  <pre class="yaml" tabindex="0" aria-label="YAML">${yaml(k.object.yaml)}</pre>`;

// yaml shows names in a softer colour than their values. A long text stays plain: browsers are slow at painting many elements.
function yaml(text) {
  const lines = text.trimEnd().split('\n');
  return lines.length > 1000
    ? text
    : lines.map(line => {
        const [, name, rest] = line.match(/^((?:[\s-]*[^\s:"'][^:]*:(?=\s|$))?)(.*)$/);
        return html`<i>${name}</i>${rest}\n`;
      });
}
