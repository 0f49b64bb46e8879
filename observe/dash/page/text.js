// What the page says, in both languages. The API server's and the programs' own words are never translated.

import { html } from './html.js';

// name: [English, Chinese]. {n} is a value, {n:one|many} a choice by its number.
const texts = {
  overview: ['Overview', '概览'],
  keys: ['Keys', 'Key'],
  informers: ['Informers', 'Informer'],
  skip: ['Skip to content', '跳到正文'],
  connecting: ['Connecting…', '正在连接…'],
  live: ['Live', '实时'],
  lost: ['Connection lost', '连接已断开'],
  lostLong: [
    'No connection to {program}. What you see is {age} old. Trying to connect again.',
    '与 {program} 的连接已断开。以下是 {age} 前的数据，正在重新连接。'],
  tryNow: ['Try now', '立即重连'],
  notRefreshed: ['This could not be refreshed since {time}: {error}', '{time} 之后未能刷新：{error}'],
  theme: ['Theme: {theme}', '主题：{theme}'],
  auto: ['as the system', '跟随系统'],
  light: ['light', '浅色'],
  dark: ['dark', '深色'],
  and: [', ', '、'],
  space: [' ', ''], // between sentences

  // States of keys, informers and controllers
  running: ['Running', '运行中'],
  queued: ['Queued', '排队中'],
  retrying: ['Retrying', '重试中'],
  parked: ['Parked', '已搁置'],
  scheduled: ['Scheduled', '已安排'],
  done: ['Done', '已完成'],
  skipped: ['Not queued', '未入队'],
  elsewhere: ['Not handled here', '非本进程处理'],
  abandoned: ['Given up', '已放弃'],
  standby: ['Standing by', '待命中'],
  standbyFor: ['Standing by: {others} {o:works|work}', '待命中：{others} 在工作'],
  'no-worker': ['Not working', '未在工作'],
  watching: ['Watching', '监听中'],
  listing: ['Listing', '正在列出'],
  stopped: ['Stopped', '已停止'],
  forbidden: ['Forbidden', '无权限'],
  unauthorized: ['Unauthorized', '凭据无效'],
  missing: ['Kind not found', '类型不存在'],
  throttled: ['Throttled', '被限流'],
  unreachable: ['Unreachable', '无法连接'],
  silent: ['No answer', '无响应'],
  idle: ['Idle', '空闲'],
  'keeping-up': ['Keeping up', '处理及时'],
  behind: ['Falling behind', '出现积压'],
  'not-started': ['Not started', '未启动'],
  waitsFor: ['Not started: waits for {informer}', '未启动：等待 {informer}'],

  // What needs attention
  attention: ['Needs attention', '需要关注'],
  allWell: ['Nothing needs attention.', '一切正常，没有需要关注的问题。'],
  othersWork: [
    'This page does not show the runs and failures of {others}. Look at {o:its dashboard|their dashboards}.',
    '本页不显示 {others} 的运行和失败情况，请查看对方的仪表盘。'],
  standsBy: ['This process is standing by.', '本进程正在待命。'],
  wellHere: ['The keys of this process have no problems.', '本进程负责的 key 没有问题。'],
  nobodyWorks: ['{controllers}: no process is known to work', '{controllers}：未发现正在工作的进程'],
  nobodyWorksOn: ['{controllers}: no process is known to work on {n} of {all} shards', '{controllers}：{all} 个分片中有 {n} 个未发现工作进程'],
  differentErrors: ['{n} different errors, such as {error}', '{n} 种不同的错误，例如 {error}'],
  lastChange: ['The last change was handled {age} ago.', '最近一次变化已在 {age} 前处理完。'],
  starting: ['The informers are listing their objects.', 'Informer 正在列出对象。'],
  informerIs: ['{informer}: {state}', '{informer}：{state}'],
  blocks: ['{controllers} {c:has|have} not started', '{controllers} 未启动'],
  blocksKeys: ['{controllers} {c:has|have} not started; {n} {n:key waits|keys wait}', '{controllers} 未启动，{n} 个 key 在等待'],
  blind: ['{controllers} {c:does|do} not see changes since {time}', '{controllers} 收不到 {time} 之后的变化'],
  fallsBehind: ['{controllers} {c:is|are} falling behind', '{controllers} 出现积压'],
  fallsBehindWhy: [
    '{come} keys/s come and {done} keys/s are done; {n} {n:waits|wait}, the oldest for {age}',
    '每秒新增 {come} 个 key，处理完 {done} 个；{n} 个在排队，最久的已等 {age}'],
  overrun: ['{informer}: changes come faster than they are handled', '{informer}：变化来得太快，来不及处理'],
  overrunWhy: ['{n} changes wait for a handler of {controllers}', '{n} 个变化在等待 {controllers} 的回调'],
  'parked.one': ['{key} is parked, not retried any more', '{key} 已搁置，不再重试'],
  'parked.many': ['{n} {n:key is|keys are} parked, not retried any more', '{n} 个 key 已搁置，不再重试'],
  'retrying.one': ['{key} fails and is retried', '{key} 失败，正在重试'],
  'retrying.many': ['{n} {n:key fails and is|keys fail and are} retried', '{n} 个 key 失败，正在重试'],
  'panic.one': ['{key} panics when it runs', '{key} 运行时发生 panic'],
  'panic.many': ['{n} {n:key panics|keys panic} when {n:it runs|they run}', '{n} 个 key 运行时发生 panic'],
  loops: ['{key} runs in a loop', '{key} 在循环运行'],
  loopsWhy: [
    '{n} {n:run|runs} a minute: each changes {field}, which leads to the next',
    '每分钟运行 {n} 次：每次都修改 {field}，又触发下一次'],

  // From the API server to the workers
  flow: ['From the API server to the workers', '从 API server 到 worker'],
  apiServer: ['API server', 'API server'],
  eventsPerSecond: ['events/s', '事件/秒'],
  objects: ['{n} {n:object|objects}', '{n} 个对象'],
  soFar: ['{n} so far', '已列出 {n} 个'],
  stateFor: ['{state} for {age}', '{state}，已 {age}'],
  moreWell: ['{n} more, all well', '另有 {n} 个，均正常'],
  pending: ['{n} pending', '{n} 个待处理'],
  controllers: ['Controllers: queue and workers', '控制器：队列和 worker'],
  from: ['from {informers}', '来自 {informers}'],
  depth: ['Queue depth', '队列深度'],
  oldest: ['Oldest waiting', '最长等待'],
  busy: ['Workers busy', '忙碌 worker'],
  of: ['{n} of {all}', '{n}/{all}'],
  rate: ['Reconciles', '调谐'],
  perSecond: ['/s', '/秒'],
  handled: ['Last handled', '最近处理'],
  ago: ['{age} ago', '{age} 前'],

  // Runs and their causes
  lastRuns: ['Last runs', '最近的运行'],
  noRuns: ['Nothing has run yet.', '还没有运行过。'],
  time: ['Time', '时间'],
  cause: ['Why it ran', '运行原因'],
  result: ['Result', '结果'],
  waited: ['Waited', '排队'],
  ran: ['Ran', '运行'],
  succeeded: ['Succeeded', '成功'],
  failed: ['Failed', '失败'],
  failedTry: ['Try {n} failed', '第 {n} 次失败'],
  waitedFor: ['waited {age}', '排队 {age}'],
  ranFor: ['ran {age}', '运行 {age}'],
  moreTries: ['{n} more {n:try|tries} failed', '另有 {n} 次失败'],
  changedBy: ['{object} changed by {who}', '{who} 修改了 {object}'],
  changed: ['{object} changed', '{object} 有变化'],
  created: ['{object} created', '{object} 已创建'],
  deleted: ['{object} deleted', '{object} 已删除'],
  unselected: ['{object} no longer matches the selectors', '{object} 不再匹配选择器'],
  interrupted: ['Interrupted', '被中断'],
  takeover: ['This process took over', '本进程接手'],
  overflow: ['A change could not be mapped, so all keys run', '有变化无法映射到 key，因此全部运行'],
  merged: ['{n} changes as one', '{n} 次变化合并处理'],
  initial: ['Existed when the controller started', '控制器启动时已存在'],
  relist: ['Found by a new list', '重新列出时发现'],
  resync: ['Resync; nothing changed', 'Resync，对象没有变化'],
  retry: ['Retry; nothing changed', '重试，对象没有变化'],
  program: ['Asked for by the program', '程序要求运行'],
  retryAfter: ['Retry after {age} of backoff; nothing changed', '退避 {age} 后重试，对象没有变化'],
  after: ['Asked for by the last run', '上次运行要求再运行一次'],
  afterPause: ['Asked for by the last run, after {age}', '上次运行要求 {age} 后再运行'],
  manual: ['Requeued by hand', '手动重新入队'],

  // The list of keys
  search: ['Search name or error', '搜索名称或错误'],
  allNamespaces: ['All namespaces', '所有命名空间'],
  allKinds: ['All kinds', '所有类型'],
  allControllers: ['All controllers', '所有控制器'],
  all: ['All', '全部'],
  state: ['State', '状态'],
  age: ['For', '持续'],
  key: ['Key', 'Key'],
  kind: ['Kind', '类型'],
  reason: ['Last error, or why it runs', '最近的错误或运行原因'],
  tries: ['Tries', '尝试'],
  duration: ['Duration', '耗时'],
  next: ['Next run in', '距下次运行'],
  left: ['Left this list', '已不在此列表'],
  range: ['{from}–{to} of {all}', '第 {from}–{to} 个，共 {all} 个'],
  nextPage: ['Next {n}', '后 {n} 个'],
  firstPage: ['Back to the first', '回到开头'],
  noMatch: ['No key matches.', '没有匹配的 key。'],
  clear: ['Clear the filters', '清除筛选'],
  noKeys: ['No keys yet. Each object that a controller watches has one.', '还没有 key。控制器监听的每个对象都有一个 key。'],
  select: ['Select {key}', '选择 {key}'],
  selectAll: ['Select all shown', '选择显示的全部 key'],

  // One key
  isDone: ['Reconciled {age} ago, with its newest version.', '{age} 前已按最新版本调谐。'],
  isDeleted: ['The object was deleted. The last run was {age} ago.', '对象已删除，上次运行在 {age} 前。'],
  isUnselected: ['The object no longer matches the selectors. The last run was {age} ago.', '对象不再匹配选择器，上次运行在 {age} 前。'],
  isAbsent: ['The cache has no such object. The last run was {age} ago.', '缓存中没有该对象，上次运行在 {age} 前。'],
  isAbandoned: ['Not reconciled: the last run failed, and this process does not try again.', '尚未调谐：上次运行失败，本进程不再重试。'],
  isElsewhere: ['{holder} holds the Lease of this key. Its dashboard shows the result.', '该 key 的 Lease 由 {holder} 持有，结果请看它的仪表盘。'],
  isVacant: ['No process is known to work on this key. The overview says why.', '未发现处理该 key 的进程，原因见概览。'],
  heldBy: ['Held by {holder}', '由 {holder} 负责'],
  isLongDone: ['Reconciled. Its last run is too long ago to be remembered.', '已调谐。上次运行距今太久，没有保留记录。'],
  isRunning: ['Being reconciled now, for {age}.', '正在调谐，已运行 {age}。'],
  isRunningAgain: [
    'Being reconciled now, for {age}. {n} {n:try|tries} before this one failed.',
    '正在调谐，已运行 {age}。此前失败了 {n} 次。'],
  isQueued: ['Not reconciled yet: it has waited for a free worker for {age}.', '尚未调谐：已等待空闲 worker {age}。'],
  isQueuedBehind: [
    'Not reconciled yet: it has waited for a free worker for {age}; {n} {n:key is|keys are} ahead of it.',
    '尚未调谐：已等待空闲 worker {age}，前面还有 {n} 个 key。'],
  isBlocked: [
    'Not reconciled: the workers of {controller} have not started, because they wait for the informer {informer}.',
    '尚未调谐：{controller} 的 worker 还没启动，正在等待 informer {informer}。'],
  isRetrying: [
    'Not reconciled: {n} {n:try has failed|tries in a row have failed}. The next one is in {due}.',
    '尚未调谐：已连续失败 {n} 次，{due} 后再试。'],
  isParked: [
    'Not reconciled: parked {age} ago and not retried any more. It runs again when its object or a related one changes{byHand}.',
    '尚未调谐：{age} 前已搁置，不再重试。对象或相关对象变化{byHand}后才会再运行。'],
  orByHand: [', or when you requeue it', '、手动重新入队'],
  isScheduled: ['Reconciled. Its last run asked for another one, in {due}.', '已调谐。上次运行要求 {due} 后再运行一次。'],
  isSkipped: ['Never queued: no change of it led to a run.', '从未入队：它的变化都没有触发运行。'],
  isDropped: [
    'Never queued: a filter dropped {n:its only change|all of its {n} changes}.',
    '从未入队：它的 {n} 次变化都被过滤条件丢弃。'],
  isLoop: [
    'Runs in a loop: {n} {n:time|times} a minute. Each run changes {field}, which leads to the next.',
    '在循环运行：每分钟运行 {n} 次。每次都修改 {field}，又触发下一次。'],
  stale: ['Changes of {informer} have not been seen for {age}: this may be out of date.', '已有 {age} 收不到 {informer} 的变化，以上内容可能已过时。'],
  notSynced: ['{key} is not known yet: its informer is still listing.', '暂时查不到 {key}：informer 还在列出对象。'],
  notWatched: ['{key} is not among the objects that this program watches.', '本程序没有监听 {key}。'],
  received: ['Received', '已收到'],
  stored: ['Stored', '已存储'],
  delivered: ['Delivered to handler', '已通知回调'],
  enqueued: ['Queued', '已入队'],
  started: ['Started', '已开始'],
  dropped: ['Dropped by filter', '被过滤'],
  nextRun: ['Next run', '下次运行'],
  noNextRun: ['No next run', '不再运行'],
  untilChange: ['until a change', '直到有变化'],
  in: ['in {due}', '{due} 后'],
  afterAge: ['after {age}', '{age} 后'],
  atOnce: ['at once', '立即'],
  forAge: ['for {age}', '已 {age}'],
  times: ['{n} {n:time|times}', '{n} 次'],
  runs: ['Runs', '运行记录'],
  newestFirst: ['newest first', '最新的在前'],
  object: ['Object', '对象'],
  asStored: ['as stored, version {version}', '本地缓存，版本 {version}'],
  noObject: ['It is not in the cache.', '缓存中没有该对象。'],
  redacted: [
    'Values of Secrets are never shown. The code behind REDACTED/ differs when the value does.',
    'Secret 的值从不显示。REDACTED/ 后的代码随值变化。'],
  copyLink: ['Copy link', '复制链接'],
  copied: ['Link copied', '链接已复制'],

  // Requeue
  requeue: ['Requeue…', '重新入队…'],
  requeueN: ['Requeue {n}…', '重新入队 {n} 个…'],
  askRequeue: ['Requeue {n} {n:key|keys}?', '将 {n} 个 key 重新入队？'],
  askParked: [
    '{n:It runs|They run} as soon as a worker is free. Tries are counted from 1 again.',
    '有空闲 worker 时立即运行，尝试次数从 1 重新计。'],
  askRetrying: [
    '{n:It runs|They run} as soon as a worker is free, without waiting for the next try.',
    '有空闲 worker 时立即运行，不再等到下次重试。'],
  askOthers: [
    '{n:It runs|They run} as soon as a worker is free. {n:The object itself is|The objects themselves are} not changed.',
    '有空闲 worker 时立即运行。对象本身不会改变。'],
  andMore: ['and {n} more', '以及另外 {n} 个'],
  token: ['Token', '令牌'],
  tokenHelp: ['hark prints it when it starts. In your own program, Dashboard.Token returns it.', 'hark 启动时会打印；在自己的程序中由 Dashboard.Token 返回。'],
  cancel: ['Cancel', '取消'],
  doRequeue: ['Requeue', '重新入队'],
  requeued: ['{n} {n:key|keys} requeued', '{n} 个 key 已重新入队'],
  unknown: ['unknown', '找不到'],
  notRequeued: ['{n} not requeued: {why}', '{n} 个未入队：{why}'],
  readOnly: ['Read-only. To requeue here, start hark with {flag}, or set {option}.', '只读。如需在此重新入队，请在启动 hark 时加上 {flag}，或设置 {option}。'],

  // Informers
  informer: ['Informer', 'Informer'],
  count: ['Objects', '对象'],
  size: ['Size', '大小'],
  events: ['Events/s', '事件/秒'],
  lastEvent: ['Last event', '最近事件'],
  relists: ['Relists', '重新列出'],
  users: ['Used by', '使用方'],
  neverListed: ['Nothing has been listed for {age}.', '已有 {age} 未能列出对象。'],
  heardNothing: ['No change has been seen for {age}.', '已有 {age} 收不到变化。'],
  triesFailed: ['{n} {n:try has|tries have} failed.', '已失败 {n} 次。'],
  startsLater: ['{controllers} {c:does|do} not start before this is solved.', '问题解决前 {controllers} 不会启动。'],
  goesOn: ['{controllers} {c:goes|go} on with {objects} as of {time}.', '{controllers} 继续使用 {time} 时的数据（{objects}）。'],
  nextTry: ['Next try in {due}.', '{due} 后重试。'],
  grant: ['This rule in the {role} of the program would solve it:', '在本程序的 {role} 中加入以下规则即可解决：'],

  // Keyboard
  shortcuts: ['Keyboard', '键盘快捷键'],
  close: ['Close', '关闭'],
  useShortcuts: ['Use these keys', '启用这些快捷键'],
  toSearch: ['search keys', '搜索 key'],
  toViews: ['overview, keys, informers', '概览、key、informer'],
  toMove: ['next and previous key', '下一个、上一个 key'],
  toRequeue: ['requeue', '重新入队'],
  toBack: ['back', '返回'],
};

export const language = { now: 'en' }; // en or zh

// has tells whether there is a text of that name: a newer server may send codes that the page does not know.
export const has = name => Object.hasOwn(texts, name);

// t returns a text with its values filled in. Values may be markup.
export function t(name, values = {}) {
  const text = texts[name][language.now === 'zh' ? 1 : 0]
    .replace(/\{(\w+):([^|{}]*)\|((?:[^{}]|\{\w+\})*)\}/g, (_, n, one, many) => values[n] === 1 ? one : many);
  const pieces = text.split(/\{(\w+)\}/); // text, name, text, name, …, text
  return html`${pieces.map((piece, n) => n % 2 ? show(values[piece]) : piece)}`;
}

const show = value => typeof value === 'number' ? number(value) : value;

// number writes a number with its thousands, and without decimals unless some are asked for: 3,214.
export const number = (n, decimals = 0) => n.toLocaleString('en-US', { minimumFractionDigits: decimals, maximumFractionDigits: decimals });
