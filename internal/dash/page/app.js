// This is the entry point. It picks the view from the address, draws it for
// each new state, and handles input.

import { html, render } from './html.js';
import { hasText, language, number, t } from './text.js';
import {
  acceptsRequeue,
  clock,
  duration,
  encodePath,
  errorText,
  failedKeys,
  isLeaving,
  icon,
  link,
  qualifiedTitle,
  soft,
  title,
  tone,
} from './parts.js';
import { connect, follow, getJSON, live, requeue, silence } from './live.js';
import { drawWires, overview } from './overview.js';
import {
  firstPage,
  keysURL,
  keysView,
  maxRequeued,
  picked,
  pickedKeys,
  syncFields,
} from './keys.js';
import { keyView, noKeyView } from './key.js';
import { informersView } from './informers.js';
import { enter, here, restoreScroll, returnTo } from './place.js';
import { readSetting, saveSetting } from './settings.js';

const $ = selector => document.querySelector(selector);

// ---- Settings

language.now = readSetting('language') || (navigator.language.startsWith('zh') ? 'zh' : 'en');
let theme = readSetting('theme') || 'auto';
let shortcuts = readSetting('shortcuts') !== 'off';

// tokenIn accepts a token, or the whole address that the program prints.
const tokenIn = text => text.split('#token=').at(-1).trim();

// takeToken moves the token out of the address. The one that the program prints
// ends in #token=…, and opening it in this tab does not load the page again.
function takeToken() {
  if (!location.hash.startsWith('#token=')) return;

  saveSetting('token', tokenIn(location.hash));
  history.replaceState(null, '', location.pathname + location.search);
}

// ---- The address: #/, #/keys?state=parked, #/keys/CONTROLLER/NAMESPACE/NAME, #/informers
// With several clusters also: #/?q=TEXT, #/informers?host=HOST

function route() {
  const [path, query] = location.hash.replace(/^#\/?/, '').split('?');
  const [view, ...id] = path.split('/').map(part => {
    try {
      return decodeURIComponent(part);
    } catch {
      return part;
    }
  });
  return {
    view: view || 'overview',
    id: id.join('/'),
    filters: Object.fromEntries(new URLSearchParams(query)),
  };
}

// dataURL returns where the data of a view come from. The overview needs the
// state alone, except during a search for a cluster.
function dataURL({ view, id, filters }) {
  if (view === 'keys') return id ? `api/keys/${encodePath(id)}` : keysURL(filters);
  const { host, q } = filters;
  if (view === 'informers')
    return `api/informers${host ? `?${new URLSearchParams({ host })}` : ''}`;
  return q ? `api/clusters?${new URLSearchParams({ q })}` : '';
}

const isOverview = at => at.view !== 'keys' && at.view !== 'informers';

// pageOf is equal for addresses whose data may stand in for each other while they load.
const pageOf = at => at.view + at.id + (at.filters.host || '');

// response is the result of the last request: its page, its url, and data or an
// error. After a failed refresh it has both, so that the old data stay visible.
let response = {};
let isLoading = false;

// load fetches the data of the view and draws it. It sends one request at a
// time, and another one if the address has changed meanwhile.
async function load() {
  if (isLoading) return;

  isLoading = true;
  let url;
  do {
    const at = route();
    url = dataURL(at);
    if (!url) {
      // These data would be old by the time that the reader returns to them.
      response = {};
      break;
    }

    const next = { page: pageOf(at), url };
    try {
      next.data = await getJSON(url);
    } catch (error) {
      next.error = error;
      if (response.url === url) next.data = response.data;
    }
    response = next;
  } while (dataURL(route()) !== url);
  isLoading = false;

  draw();
}

// ---- Drawing

const mayRequeue = () => live.status === 'live' && live.state.actions?.includes('requeue');

function content(at) {
  const { state } = live;
  const connecting = html`<p class="empty">${t('connecting')}</p>`;
  if (!state) return connecting;

  // The last response may belong to the page that the reader has just left.
  const { data, error } = dataURL(at) && response.page === pageOf(at) ? response : {};
  if (error?.status === 404 && at.id) return noKeyView(at.id, error);

  const warning = error && refreshWarning(error, data?.time || state.time);
  if (isOverview(at))
    return overview(state, live.status === 'live', mayRequeue(), { data, warning });
  if (!data) return warning || connecting;
  if (at.view === 'informers')
    return html`${warning}${informersView(data, state, at.filters.host)}`;
  if (at.id) return html`${warning}${keyView(data, mayRequeue())}`;
  return html`${warning}${keysView(response, at.filters, state, mayRequeue())}`;
}

function refreshWarning(error, since) {
  const text = t('notRefreshed', { time: clock(since), error: errorText(error) });
  return html`<p class="answer bad-edge">${text}</p>`;
}

const otherLanguage = () => (language.now === 'zh' ? 'en' : 'zh');

function header(at) {
  const themeName = t('theme', { theme: t(theme) });
  const languageName = { en: 'English', zh: '中文' }[otherLanguage()];

  return html`<span class="brand"><b>Hark</b> ${soft(live.state?.program)}</span>
    <nav>${tabs(at, live.state)}</nav>
    <span class="push status">${connectionStatus(live)}</span>
    <button class="plain help" data-do="help" aria-label="${t('shortcuts')}"
      title="${t('shortcuts')}">?</button>
    <button class="plain" data-do="theme" aria-label="${themeName}"
      title="${themeName}">${icon('theme')}</button>
    <button class="plain" data-do="language" lang="${otherLanguage()}">${languageName}</button>`;
}

function tabs(at, state) {
  const problems = {
    keys: state?.controllers.reduce((sum, c) => sum + failedKeys(c), 0),
    informers: state?.informers.filter(i => tone(i.state)).length,
  };

  const views = ['overview', state?.controllers.length !== 0 && 'keys', 'informers'];
  return views.filter(Boolean).map(view => {
    const href = link(view === 'overview' ? '' : view);
    const current = at.view === view && html`aria-current="page"`;
    const badge = problems[view] > 0 && html`<span class="badge">${number(problems[view])}</span>`;
    return html`<a href="${href}" ${current}>${t(view)} ${badge}</a>`;
  });
}

function connectionStatus({ state, status }) {
  if (status === 'connecting') return t('connecting');
  if (status === 'lost') return html`<span class="bad">${icon('silent')} ${t('lost')}</span>`;

  const phase = programPhase(state.controllers);
  return html`${icon(phase)} ${t(phase)} <span class="soft time">${clock(state.time)}</span>`;
}

// programPhase is live unless all controllers are stopping or have stopped.
function programPhase(controllers) {
  if (!controllers.length || !controllers.every(isLeaving)) return 'live';
  return controllers.some(c => c.state === 'stopping') ? 'stopping' : 'stopped';
}

let focusNext = ''; // what gets the focus once it is there
let keyList = { hash: '#/keys', id: null }; // the place of the last list of keys

function draw() {
  const at = route();
  const { state, status } = live;
  if (isKeyList(at)) keyList = here();

  const root = document.documentElement;
  root.lang = language.now === 'zh' ? 'zh-CN' : 'en';
  root.dataset.theme = theme;
  document.title = [pageTitle(at), state?.program, 'Hark'].filter(Boolean).join(' – ');

  $('.skip').textContent = t('skip');
  render($('header'), header(at));
  const warning = connectionWarning(state, status);
  $('.banner').hidden = !warning;
  render($('.banner'), warning);

  render($('main'), content(at));
  const isBusy = Boolean(dataURL(at) && response.url !== dataURL(at));
  $('main').ariaBusy = isBusy;
  syncFields(at.filters);
  if (!isBusy) restoreScroll();

  // The wires come after the content, because they need the positions of its
  // boxes.
  if (state) drawWires(state);

  const target = focusNext && $(focusNext);
  if (target) {
    target.focus({ preventScroll: true });
    focusNext = '';
  }
}

const isKeyList = at => at.view === 'keys' && !at.id;

function pageTitle(at) {
  if (at.id) return title(at.id);
  return isOverview(at) ? '' : t(at.view);
}

// connectionWarning says that the page is not current, or is empty. A page that
// has been hidden has old data too, while it is connecting again.
function connectionWarning(state, status) {
  const retry = html`<button data-do="reconnect">${t('tryNow')}</button>`;
  if (!state) return status === 'lost' && html`${t('neverConnected')} ${retry}`;
  if (status === 'live') return '';

  // The age is hidden from screen readers, because it changes every second.
  const age = html`<b aria-hidden="true">${duration(silence())}</b>`;
  return html`${t('lostLong', { program: state.program || 'Hark', age })} ${retry}`;
}

// ---- Actions

function toast(text) {
  render($('.toast'), text);
  clearTimeout(toast.timer);
  toast.timer = setTimeout(() => {
    $('.toast').textContent = '';
  }, 4000);
}

// closeButton is no submit button, because Enter in a field would press it.
const closeButton = text => html`<button type="button" data-do="close">${text}</button>`;

// openDialog shows a dialog. submit, if there is one, is called when somebody
// agrees; its error is shown in the dialog.
function openDialog(markup, submit) {
  const dialog = $('dialog');
  dialog.innerHTML = html`<form method="dialog">${markup}</form>`.text;

  const form = dialog.firstChild;
  form.onsubmit = async event => {
    event.preventDefault();

    event.submitter.disabled = true;
    try {
      await submit(form);
      dialog.close();
    } catch (error) {
      render(form.querySelector('[role=alert]'), errorText(error));
    }
    event.submitter.disabled = false;
  };

  dialog.showModal();
}

// confirmRequeue asks whether to requeue keys, given as {id, state}. It asks
// for the token, too, if there is none or it is wrong.
function confirmRequeue(keys) {
  const knownToken = readSetting('token');
  openDialog(requeueForm(keys, knownToken), form => submitRequeue(form, keys, knownToken));
}

function requeueForm(keys, knownToken) {
  const items = keys
    .slice(0, 5)
    .map(k => html`<li class="cut">${icon(k.state)} ${qualifiedTitle(k.id)}</li>`);
  const more = keys.length - items.length;
  const submit = html`<button class="main" value="yes"
    ${knownToken && html`autofocus`}>${t('doRequeue')}</button>`;

  return html`<h2 id="question">${t('askRequeue', { n: keys.length })}</h2>
    <p>${t(requeueEffect(keys), { n: keys.length })}</p>
    <ul>${items} ${more > 0 && html`<li class="soft">${t('andMore', { n: more })}</li>`}</ul>
    <p class="token" ${knownToken && html`hidden`}><label>${t('token')} ${soft(t('tokenHelp'))}
      <input type="password" name="token" autocomplete="off"></label></p>
    <p class="bad" role="alert"></p>
    <div class="row">${closeButton(t('cancel'))}${submit}</div>`;
}

function requeueEffect(keys) {
  if (live.state.controllers.some(c => c.foreignQueue)) return 'askInTurn';
  if (keys.every(k => k.state === 'parked')) return 'askParked';
  if (keys.every(k => k.state === 'retrying')) return 'askRetrying';
  return 'askOthers';
}

async function submitRequeue(form, keys, knownToken) {
  const token = tokenIn(form.token.value) || knownToken;
  const ids = keys.map(k => k.id);

  try {
    const { requeued, left = [] } = await requeue(ids, token);
    saveSetting('token', token);
    picked.clear();

    toast(html`${t('requeued', { n: requeued })}${left.length > 0 && refusal(left)}`);

    load();
  } catch (error) {
    if (error.status === 401) {
      form.querySelector('.token').hidden = false;
      form.token.focus();
    }
    throw error;
  }
}

// refusal says why some keys were not requeued. A reason that is no code is the
// text of an error, which is always in English.
function refusal(left) {
  const [{ why }] = left;
  return t('notRequeued', { n: left.length, why: hasText(why) ? t(why) : t('cannotRun', { why }) });
}

// A click on an element with data-do="NAME" calls the action of that name with
// the element.
const actions = {
  skip() {
    $('main').focus();
  },

  close() {
    $('dialog').close();
  },

  reconnect() {
    connect();
  },

  theme() {
    theme = { auto: 'light', light: 'dark', dark: 'auto' }[theme];
    saveSetting('theme', theme);
  },

  language() {
    language.now = otherLanguage();
    saveSetting('language', language.now);
  },

  async copy() {
    try {
      await navigator.clipboard.writeText(location.href);
      toast(t('copied'));
    } catch {
      // A page without HTTPS has a clipboard only on localhost.
      toast(t('notCopied'));
    }
  },

  requeueOne({ dataset: { id, state } }) {
    confirmRequeue([{ id, state }]);
  },

  requeuePicked() {
    confirmRequeue(pickedKeys());
  },

  async requeueAll({ dataset: { filters } }) {
    const { keys } = await getJSON(`api/keys?${filters}&limit=${maxRequeued}`);
    const accepted = keys.filter(acceptsRequeue);
    if (accepted.length) confirmRequeue(accepted);
    else toast(t('noMatch'));
  },

  // Clicks on a column cycle through ascending, descending and the default
  // order.
  sort({ dataset: { by } }) {
    const { filters } = route();
    const isSorted = filters.sort === by;
    const sort = isSorted && filters.desc ? '' : by;
    const desc = isSorted && !filters.desc ? 'true' : '';
    location.hash = link('keys', { ...firstPage(filters), sort, desc });
  },

  help() {
    const texts = {
      '/': 'toSearch',
      '1 2 3': 'toViews',
      'j k': 'toMove',
      r: 'toRequeue',
      Esc: 'toBack',
    };
    const kbd = key => html`<kbd>${key}</kbd>`;
    const item = ([keys, text]) => html`<li>${keys.split(' ').map(kbd)} ${t(text)}</li>`;

    openDialog(html`<h2 id="question">${t('shortcuts')}</h2>
      <ul>${Object.entries(texts).map(item)}</ul>
      <label><input type="checkbox" data-shortcuts ${shortcuts && html`checked`}>
        ${t('useShortcuts')}</label>
      <div class="row">${closeButton(t('close'))}</div>`);
  },
};

document.addEventListener('click', async event => {
  const element = event.target.closest('[data-do]');
  if (!element) return;
  if (element.hash) event.preventDefault();

  try {
    await actions[element.dataset.do](element);
  } catch (error) {
    toast(errorText(error));
  }
  draw();
});

document.addEventListener('input', ({ target }) => {
  const { filter, pick } = target.dataset;

  if (filter) {
    const at = route();
    history.replaceState(
      history.state,
      '',
      link(isOverview(at) ? '' : 'keys', { ...firstPage(at.filters), [filter]: target.value }),
    );
    load();
  }

  if (pick) {
    const boxes =
      pick === '*' ? document.querySelectorAll('[data-pick]:not([data-pick="*"])') : [target];
    for (const { dataset } of boxes) {
      if (target.checked) picked.add(dataset.pick);
      else picked.delete(dataset.pick);
    }
    draw();
  }

  if (target.dataset.shortcuts !== undefined) {
    shortcuts = target.checked;
    saveSetting('shortcuts', shortcuts ? 'on' : 'off');
  }
});

document.addEventListener('keydown', event => {
  const hasModifier = event.ctrlKey || event.metaKey || event.altKey;
  if (hasModifier || $('dialog').open) return;

  const isTyping =
    /^(INPUT|SELECT)$/.test(event.target.nodeName) && event.target.type !== 'checkbox';
  const isEnabled = event.key === 'Escape' || (shortcuts && !isTyping);
  if (!isEnabled) return;

  const handlers = {
    '/': focusSearch,
    1: () => navigate(''),
    2: () => navigate('keys'),
    3: () => navigate('informers'),
    '?': () => actions.help(),
    j: () => moveFocus(1),
    k: () => moveFocus(-1),
    r: () => $('[data-do^=requeue]')?.click(),
    Escape: () => {
      if (isTyping) event.target.blur();
      else if (route().id) returnTo(keyList);
    },
  };
  const handler = handlers[event.key];
  if (!handler) return;

  event.preventDefault();
  handler();
});

function navigate(path) {
  location.hash = link(path);
}

function focusSearch() {
  const at = route();
  const hasSearch = isKeyList(at) || (isOverview(at) && live.state?.clusters);
  if (!hasSearch) navigate('keys');
  focusNext = '[type=search]';
  draw();
}

function moveFocus(offset) {
  const links = [...document.querySelectorAll('.cards .name a')];
  links[links.indexOf(document.activeElement) + offset]?.focus();
}

// ---- Startup

takeToken();
enter();

let shown = route(); // the view that has been drawn

addEventListener('hashchange', () => {
  takeToken();
  enter();

  const at = route();
  const isNewView = pageOf(at) !== pageOf(shown);
  const isNewPage = isNewView || at.filters.after !== shown.filters.after;
  shown = at;

  if (isNewView) picked.clear();

  // This event can come after the shortcut for the search has set the focus.
  const isSearching = isKeyList(at) && document.activeElement?.type === 'search';
  if (isNewPage && !isSearching) focusNext ||= 'h1';

  load();
  draw();
});

addEventListener('resize', () => live.state && drawWires(live.state));

// The data of a view are refreshed with every second state, beginning with the
// first one after a gap.
let states = 0;
follow(fresh => {
  states = fresh ? states + 1 : 0;
  if (states % 2 === 1) load();
  draw();
});

load();
draw();
