// The page: its address says what is shown, the server's state is drawn once a second, and people act.

import { html, put } from './html.js';
import { language, number, t } from './text.js';
import { clock, icon, link, name, span, title, tone, word } from './parts.js';
import { ask, connect, follow, live, requeue, silence } from './live.js';
import { drawWires, overview } from './overview.js';
import { fillIn, first, keysURL, keysView, picked } from './keys.js';
import { keyView, noKeyView } from './key.js';
import { informersView } from './informers.js';

const $ = selector => document.querySelector(selector);

// ---- What a reader has chosen stays in the browser. The token stays in its tab.

const stored = (name, where = localStorage) => {
  try {
    return where.getItem(`hark.${name}`) || '';
  } catch {
    return '';
  }
};
const store = (name, value, where = localStorage) => {
  try {
    where.setItem(`hark.${name}`, value);
  } catch {
    /* not allowed */
  }
};

language.now = stored('language') || (navigator.language.startsWith('zh') ? 'zh' : 'en');
let theme = stored('theme') || 'auto';
let shortcuts = stored('shortcuts') !== 'off';

// The address that the program prints ends in #token=…
if (location.hash.startsWith('#token=')) {
  store('token', decodeURIComponent(location.hash.slice('#token='.length)), sessionStorage);
  history.replaceState(null, '', location.pathname + location.search);
}

// ---- The address: #/, #/keys?state=parked, #/keys/CONTROLLER/NAMESPACE/NAME, #/informers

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

// source returns where the data of a view come from. The overview needs the state alone.
function source({ view, id, filters }) {
  if (view === 'keys')
    return id ? `api/keys/${id.split('/').map(encodeURIComponent).join('/')}` : keysURL(filters);
  return view === 'informers' ? 'api/informers' : '';
}

let answer = {}; // to the last question: what it was about, its url, the data or an error
let asking = false;

// load asks for the data of the view. It asks one question at a time, the next one if the address has changed meanwhile.
async function load() {
  if (asking) return;
  asking = true;
  let at, url;
  do {
    at = route();
    url = source(at);
    if (!url) break;
    const next = { about: at.view + at.id, url };
    try {
      next.data = await ask(url);
    } catch (error) {
      next.error = error;
      if (answer.url === url) next.data = answer.data; // the newest there is
    }
    answer = next;
  } while (source(route()) !== url);
  asking = false;
  draw();
}

// ---- Drawing

const mayRequeue = () => live.status === 'live' && live.state.actions?.includes('requeue');

function content(at) {
  const { state } = live;
  if (!state) return html`<p class="empty">${t('connecting')}</p>`;
  if (!source(at)) return overview(state, mayRequeue());
  const { data, error } = answer.about === at.view + at.id ? answer : {};
  if (error?.status === 404 && at.id) return noKeyView(at.id, error);
  const trouble =
    error &&
    html`<p class="answer bad-edge">${t('notRefreshed', { time: clock(data?.time || state.time), error: error.name === 'TimeoutError' ? t('silent') : error.message })}</p>`;
  if (!data) return trouble || html`<p class="empty">${t('connecting')}</p>`;
  const view =
    at.view === 'informers'
      ? informersView(data, state)
      : at.id
        ? keyView(data, mayRequeue())
        : keysView(answer, at.filters, state, mayRequeue());
  return html`${trouble}${view}`;
}

function header(at) {
  const { state, status } = live;
  const count = (keys, name) => keys[name] || 0;
  const trouble = {
    keys: state?.controllers.reduce(
      (sum, c) => sum + count(c.keys, 'parked') + count(c.keys, 'failing'),
      0,
    ),
    informers: state?.informers.filter(i => tone(i.state)).length,
  };
  const tab =
    name => html`<a href="${link(name === 'overview' ? '' : name)}" ${at.view === name && html`aria-current="page"`}>${t(name)}
    ${trouble[name] > 0 && html`<span class="badge">${number(trouble[name])}</span>`}</a>`;
  const now = {
    connecting: t('connecting'),
    lost: html`<span class="bad">${icon('silent')} ${t('lost')}</span>`,
    live:
      state &&
      html`${icon('live')} ${t('live')} <span class="soft time">${clock(state.time)}</span>`,
  };
  const themeName = t('theme', { theme: t(theme) });
  return html`<span class="brand"><b>Hark</b> <span class="soft">${state?.program}</span></span>
    <nav>${['overview', state?.controllers.length !== 0 && 'keys', 'informers'].filter(Boolean).map(tab)}</nav>
    <span class="push status">${now[status]}</span>
    <button class="plain help" data-do="help" aria-label="${t('shortcuts')}" title="${t('shortcuts')}">?</button>
    <button class="plain" data-do="theme" aria-label="${themeName}" title="${themeName}">${icon('theme')}</button>
    <button class="plain" data-do="language" lang="${language.now === 'zh' ? 'en' : 'zh'}">${language.now === 'zh' ? 'English' : '中文'}</button>`;
}

let focusNext = ''; // what gets the focus once it is there
let list = '#/keys'; // the address of the last list of keys

function draw() {
  const at = route(),
    { state, status } = live;
  if (at.view === 'keys' && !at.id) list = location.hash;
  const root = document.documentElement;
  root.lang = language.now === 'zh' ? 'zh-CN' : 'en';
  root.dataset.theme = theme;
  document.title = [
    at.id ? title(at.id) : at.view !== 'overview' && source(at) ? t(at.view) : '',
    state?.program,
    'Hark',
  ]
    .filter(Boolean)
    .join(' – ');
  $('.skip').textContent = t('skip');
  put($('header'), header(at));
  $('.banner').hidden = status !== 'lost';
  if (status === 'lost') {
    put(
      $('.banner'),
      html`${t('lostLong', { program: state?.program || 'Hark', age: html`<b aria-hidden="true">${span(silence())}</b>` })}
      <button data-do="reconnect">${t('tryNow')}</button>`,
    );
  }
  put($('main'), content(at));
  $('main').ariaBusy = Boolean(source(at) && answer.url !== source(at));
  fillIn(at.filters);
  if (state) drawWires(state);
  const target = focusNext && $(focusNext);
  if (target) {
    target.focus({ preventScroll: true });
    focusNext = '';
  }
}

// ---- Acting

function toast(text) {
  $('.toast').textContent = text;
  clearTimeout(toast.timer);
  toast.timer = setTimeout(() => {
    $('.toast').textContent = '';
  }, 4000);
}

// openDialog shows a dialog. submit, if there is one, is called when somebody agrees; its error is shown in the dialog.
function openDialog(markup, submit) {
  const dialog = $('dialog');
  dialog.innerHTML = html`<form method="dialog">${markup}</form>`.text;
  const form = dialog.firstChild;
  form.onsubmit = async event => {
    if (event.submitter.value !== 'yes') return;
    event.preventDefault();
    event.submitter.disabled = true;
    try {
      await submit(form);
      dialog.close();
    } catch (error) {
      form.querySelector('[role=alert]').textContent = error.message;
    }
    event.submitter.disabled = false;
  };
  dialog.showModal();
}

// askRequeue asks whether to requeue keys, given as {id, state}. It asks for the token, too, if there is none or it is wrong.
function askRequeue(keys) {
  if (!keys.length) return;
  const known = stored('token', sessionStorage);
  const all = state => keys.every(k => k.state === state);
  const effect = all('parked') ? 'askParked' : all('retrying') ? 'askRetrying' : 'askOthers';
  const isForeign = live.state.controllers.some(c => c.foreignQueue);
  openDialog(
    html`<h2 id="question">${t('askRequeue', { n: keys.length })}</h2>
    <p>${t(isForeign ? 'askInTurn' : effect, { n: keys.length })}</p>
    <ul>${keys.slice(0, 5).map(k => html`<li class="cut">${icon(k.state)} ${title(k.id)}</li>`)}
      ${keys.length > 5 && html`<li class="soft">${t('andMore', { n: keys.length - 5 })}</li>`}</ul>
    <p class="token" ${known && html`hidden`}><label>${t('token')} <span class="soft">${t('tokenHelp')}</span>
      <input type="password" name="token" autocomplete="off"></label></p>
    <p class="bad" role="alert"></p>
    <div class="row"><button value="">${t('cancel')}</button><button class="main" value="yes" ${known && html`autofocus`}>${t('doRequeue')}</button></div>`,
    async form => {
      const token = form.token.value.trim() || known;
      try {
        const { requeued, left = [] } = await requeue(
          keys.map(k => k.id),
          token,
        );
        store('token', token, sessionStorage);
        picked.clear();
        toast(
          html`${t('requeued', { n: requeued })}${left.length > 0 && html`. ${t('notRequeued', { n: left.length, why: name(left[0].why) })}`}`,
        );
        load();
      } catch (error) {
        if (error.status === 401) form.querySelector('.token').hidden = false;
        throw error;
      }
    },
  );
}

const actions = {
  skip() {
    $('main').focus();
  },
  reconnect() {
    connect();
  },
  theme() {
    store('theme', (theme = { auto: 'light', light: 'dark', dark: 'auto' }[theme]));
  },
  language() {
    store('language', (language.now = language.now === 'zh' ? 'en' : 'zh'));
  },
  async copy() {
    await navigator.clipboard.writeText(location.href);
    toast(t('copied'));
  },
  requeueOne({ dataset: { id, state } }) {
    askRequeue([{ id, state }]);
  },
  requeuePicked() {
    askRequeue([...picked].map(([id, state]) => ({ id, state })));
  },
  async requeueAll({ dataset: { filters } }) {
    askRequeue((await ask(`api/keys?${filters}&limit=500`)).keys);
  },
  sort({ dataset: { by } }) {
    // by this column, then the other way round, then as before
    const { filters } = route(),
      again = filters.sort === by;
    location.hash = link('keys', {
      ...first(filters),
      sort: again && filters.desc ? '' : by,
      desc: again && !filters.desc ? 'true' : '',
    });
  },
  help() {
    const keys = {
      '/': 'toSearch',
      '1 2 3': 'toViews',
      'j k': 'toMove',
      r: 'toRequeue',
      Esc: 'toBack',
    };
    openDialog(html`<h2 id="question">${t('shortcuts')}</h2>
      <ul>${Object.entries(keys).map(([keys, name]) => html`<li>${keys.split(' ').map(key => html`<kbd>${key}</kbd>`)} ${t(name)}</li>`)}</ul>
      <label><input type="checkbox" data-shortcuts ${shortcuts && html`checked`}> ${t('useShortcuts')}</label>
      <div class="row"><button value="">${t('close')}</button></div>`);
  },
};

document.addEventListener('click', async event => {
  const element = event.target.closest('[data-do]');
  if (!element) return;
  if (element.hash) event.preventDefault();
  try {
    await actions[element.dataset.do](element);
  } catch (error) {
    toast(error.message);
  }
  draw();
});

document.addEventListener('input', ({ target }) => {
  const { filter, pick } = target.dataset;
  if (filter) {
    history.replaceState(
      null,
      '',
      link('keys', { ...first(route().filters), [filter]: target.value }),
    );
    load();
  }
  if (pick) {
    const boxes =
      pick === '*' ? document.querySelectorAll('[data-pick]:not([data-pick="*"])') : [target];
    for (const { dataset } of boxes) {
      if (target.checked) picked.set(dataset.pick, dataset.state);
      else picked.delete(dataset.pick);
    }
    draw();
  }
  if (target.dataset.shortcuts !== undefined)
    store('shortcuts', (shortcuts = target.checked) ? 'on' : 'off');
});

document.addEventListener('keydown', event => {
  if (event.ctrlKey || event.metaKey || event.altKey || $('dialog').open) return;
  const typing = /^(INPUT|SELECT)$/.test(event.target.nodeName) && event.target.type !== 'checkbox';
  if (event.key !== 'Escape' && (typing || !shortcuts)) return;
  const links = [...document.querySelectorAll('.cards .name a')],
    at = links.indexOf(document.activeElement),
    { view, id } = route();
  const go = path => {
    location.hash = link(path);
  };
  const does = {
    '/': () => {
      if (view !== 'keys' || id) go('keys');
      focusNext = '[type=search]';
      draw();
    },
    1: () => go(''),
    2: () => go('keys'),
    3: () => go('informers'),
    '?': () => actions.help(),
    j: () => links[at + 1]?.focus(),
    k: () => links[at - 1]?.focus(),
    r: () => $('[data-do^=requeue]')?.click(),
    Escape: () => {
      if (typing) event.target.blur();
      else if (id) location.hash = list;
    },
  }[event.key];
  if (!does) return;
  event.preventDefault();
  does();
});

// ---- Beginning

let shown = route(); // the view that has been drawn

addEventListener('hashchange', () => {
  const at = route(),
    moved = at.view !== shown.view || at.id !== shown.id;
  shown = at;
  if (moved) {
    picked.clear();
    scrollTo(0, 0);
    // This event can come after the shortcut for the search has set the focus.
    if (at.view !== 'keys' || at.id || document.activeElement?.type !== 'search')
      focusNext ||= 'h1';
  }
  load();
  draw();
});
addEventListener('resize', () => live.state && drawWires(live.state));

let states = 0;
follow(fresh => {
  if (fresh && ++states % 2 === 0) load();
  draw();
});
load();
draw();
