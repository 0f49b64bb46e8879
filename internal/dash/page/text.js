// What the page says, in both languages. The API server's and the programs' own
// words are never translated.

import { html } from './html.js';

// Each entry is [English, Chinese]. {n} stands for a value, and {n:one|many}
// chooses the singular or the plural by that value.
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
    '与 {program} 的连接已断开。以下是 {age} 前的数据，正在重新连接。',
  ],
  neverConnected: [
    'The program does not answer. Trying to connect again.',
    '程序没有响应，正在重新连接。',
  ],
  tryNow: ['Try now', '立即重连'],
  notRefreshed: [
    'This could not be refreshed since {time}: {error}',
    '{time} 之后未能刷新：{error}',
  ],
  theme: ['Theme: {theme}', '主题：{theme}'],
  auto: ['as the system', '跟随系统'],
  light: ['light', '浅色'],
  dark: ['dark', '深色'],
  and: [', ', '、'],
  space: [' ', ''], // between sentences

  // Why a request has failed. The last four are codes of the server.
  'error.no-connection': [
    'The program cannot be reached. Check that it runs, and that its port is still forwarded.',
    '无法连接到程序。请确认它仍在运行，端口转发也没有中断。',
  ],
  'error.timeout': ['The program has not answered in time.', '程序没有及时响应。'],
  'error.not-json': [
    'Something other than the program has answered, such as the login page of a proxy. Reload this page.',
    '返回的内容不是来自程序，可能是代理的登录页。请刷新本页。',
  ],
  'error.status': [
    'The program or a proxy has answered with HTTP status {status}.',
    '程序或代理返回了 HTTP 状态码 {status}。',
  ],
  'error.refused': [
    'The program has refused the request: {message}',
    '程序拒绝了请求（HTTP 状态码 {status}）。',
  ],
  'error.bad-token': [
    'The token is missing or wrong. It changes each time the program starts.',
    '令牌缺失或不正确。程序每次启动都会生成新的令牌。',
  ],
  'error.read-only': [
    'The dashboard is read-only. Start hark with --dash-actions, or set dash.Options.Actions.',
    '仪表盘是只读的。请在启动 hark 时加上 --dash-actions，或设置 dash.Options.Actions。',
  ],
  'error.unknown-host': [
    'The dashboard does not answer under this host name. Add it with --dash-host or dash.Options.Hosts.',
    '仪表盘不接受这个主机名。请用 --dash-host 或 dash.Options.Hosts 添加。',
  ],
  'error.foreign-origin': [
    'The dashboard takes no requeue from this address. Add its host name with --dash-host or dash.Options.Hosts.',
    '仪表盘不接受来自这个地址的重新入队请求。请用 --dash-host 或 dash.Options.Hosts 添加它的主机名。',
  ],

  // States of keys, informers and controllers
  running: ['Running', '运行中'],
  queued: ['Queued', '排队中'],
  unreconciled: ['Not run yet', '尚未运行'],
  outdated: ['Changed since', '运行后有变化'],
  retrying: ['Retrying', '重试中'],
  failing: ['Failing', '持续失败'],
  stuck: ['Stuck', '卡住'],
  parked: ['Parked', '已搁置'],
  scheduled: ['Scheduled', '已安排'],
  waiting: ['Waiting', '等待中'],
  done: ['Done', '已完成'],
  skipped: ['Not queued', '未入队'],
  elsewhere: ['Not handled here', '非本进程处理'],
  'not-ready': ['Not ready yet', '尚未就绪'],
  abandoned: ['Given up', '已放弃'],
  unfinished: ['Left undone', '未完成'],
  'filter-failed': ['Filter failed', '过滤出错'],
  'dry-run': ['Dry run', '试运行'],
  standby: ['Standing by', '待命中'],
  standbyFor: ['Standing by: {others} {o:works|work}', '待命中：{others} 在工作'],
  'no-worker': ['Not working', '未在工作'],
  watching: ['Watching', '监听中'],
  listing: ['Listing', '正在列出'],
  stopping: ['Stopping', '正在停止'],
  stopped: ['Stopped', '已停止'],
  forbidden: ['Forbidden', '无权限'],
  unauthorized: ['Unauthorized', '凭据无效'],
  missing: ['Kind not found', '类型不存在'],
  optional: ['Optional, not installed', '可选，未安装'],
  throttled: ['Throttled', '被限流'],
  unreachable: ['Unreachable', '无法连接'],
  'server-error': ['Server error', '服务端报错'],
  undecodable: ['Cannot be decoded', '无法解码'],
  silent: ['No answer', '无响应'],
  stale: ['Stale', '缓存过期'],
  idle: ['Idle', '空闲'],
  working: ['Working', '工作中'],
  'keeping-up': ['Keeping up', '处理及时'],
  backlog: ['Has a backlog', '有积压'],
  'catching-up': ['Catching up', '积压正在消化'],
  behind: ['Falling behind', '处理跟不上'],
  'all-busy': ['All workers busy', '所有 worker 都在忙'],
  'all-stuck': ['All workers stuck', '所有 worker 都卡住了'],
  'taking-over': ['Failover under way', '正在切换 leader'],
  'missing-object': ['Missing object', '缺少对象'],
  'not-started': ['Not started', '未启动'],
  keysInState: ['{n} {state}', '{n} 个{state}'],
  waitsFor: ['Not started: waits for {informer}', '未启动：等待 {informer}'],

  // What needs attention
  attention: ['Needs attention', '需要关注'],
  allWell: ['Nothing needs attention.', '没有需要关注的问题。'],
  healthUnknown: [
    'Without a connection, it is not known whether anything needs attention.',
    '连接恢复之前，无法判断是否有需要关注的问题。',
  ],
  checkedWatches: [
    'Checked: no watch reports a lasting failure.',
    '已检查：没有 watch 报告持续失败。',
  ],
  checkedRuns: [
    'No reconcile is failing or stuck, and no queue has a backlog.',
    '没有失败或卡住的调谐，队列也没有积压。',
  ],
  noControllers: [
    'No controller is shown, so no reconcile was checked.',
    '这里没有显示控制器，因此未检查调谐。',
  ],
  foreignLimits: [
    'Not visible under controller-runtime: event handlers and predicates, what has triggered a run, and fights with other writers. hark.Manager shows these.',
    '在 controller-runtime 下看不到事件回调和 predicate、每次运行由什么触发，以及与其他写入方的争抢；hark.Manager 能显示这些。',
  ],
  foreignWires: [
    'The arrows lack the kinds of Owns and Watches, and the writers are those of the reconciled kinds only.',
    '箭头不包括 Owns 和 Watches 的类型，写入方只统计被调谐的类型。',
  ],
  lengthOnly: [
    '{controllers}: the queue tells only its length. harkctrl.NewQueue would show which keys wait, and for how long.',
    '{controllers} 的队列只提供长度。使用 harkctrl.NewQueue 可以看到哪些 key 在排队、等了多久。',
  ],
  notKnown: ['not known', '未知'],
  othersWork: [
    'This page does not show the runs and failures of {others}. Look at {o:its dashboard|their dashboards}.',
    '本页不显示 {others} 的运行和失败情况，请查看对方的仪表盘。',
  ],
  standsBy: ['This process is standing by.', '本进程正在待命。'],
  wellHere: ['The keys of this process have no problems.', '本进程负责的 key 没有问题。'],
  notices: ['Worth knowing', '当前情况'],
  'no-worker.heading': [
    '{controllers}: no leader is known for the Lease {leases}',
    '{controllers}：未发现 Lease {leases} 的 leader',
  ],
  nobodyWorksOn: [
    '{controllers}: no leader is known for {n} of {all} Leases',
    '{controllers}：{all} 个 Lease 中有 {n} 个未发现 leader',
  ],
  andNoLeader: ['; no leader is known for the Lease {leases}', '；未发现 Lease {leases} 的 leader'],
  'taking-over.heading': [
    '{controllers}: the Lease {leases} is changing hands',
    '{controllers}：Lease {leases} 正在交接',
  ],
  'lease-unusable.heading': [
    '{controllers}: this process could not take over the Lease {leases}',
    '{controllers}：本进程无法接管 Lease {leases}',
  ],
  moves: ['Leader changes', 'Leader 变更'],
  movesHint: ['as this process has seen them', '本进程观察到的记录'],
  movedFrom: [
    'Lease {lease} went from {from} to {to}: {why}',
    'Lease {lease} 从 {from} 转到 {to}：{why}',
  ],
  movedTo: ['Lease {lease} went to {to}: {why}', 'Lease {lease} 由 {to} 取得：{why}'],
  'move.Created': ['it was new', 'Lease 是新建的'],
  'move.Released': ['its holder stopped and released it', '原持有者正常退出并释放了它'],
  'move.NotReady': ['the caches of its holder were not synced', '原持有者的缓存没有同步'],
  'move.Balanced': ['the processes share the shards evenly', '各进程重新均分分片'],
  'move.Expired': ['its holder did not renew it in time', '原持有者没有按时续期'],
  'move.Unknown': ['this process did not see why', '本进程没有观察到原因'],
  'all-stuck.heading': [
    '{controllers}: all workers are stuck; none has finished for {age}',
    '{controllers}：所有 worker 都卡住了，已有 {age} 没有完成任何调谐',
  ],
  'all-stuck.why': [
    'Nothing else is reconciled. Open a key for its stack: {keys}',
    '其他对象都无法调谐。点开 key 可查看调用栈：{keys}',
  ],
  'all-busy.heading': [
    '{controllers}: all workers are busy; none has finished for {age}',
    '{controllers}：所有 worker 都在忙，已有 {age} 没有完成任何调谐',
  ],
  'all-busy.why': [
    'If the work is not that slow, open a key for its stack: {keys}',
    '如果任务本不该这么慢，请点开 key 查看调用栈：{keys}',
  ],
  programRunsFor: ['The program is running for {keys}', '程序正在处理 {keys}'],
  runsLong: ['The reconcile of {key} has been running for {age}', '{key} 的调谐已运行 {age}'],
  'stopping.heading': ['{controllers} is stopping', '{controllers} 正在停止'],
  stoppingWhy: [
    'It waits for {running} running {running:key|keys}, and leaves {undone} undone.',
    '正在等待 {running} 个运行中的 key，另有 {undone} 个不再处理。',
  ],
  'dry-run.heading': [
    '{controllers}: this is a dry run, so the program is not run',
    '{controllers}：当前是试运行，不会真正运行程序',
  ],
  'stopped.heading': ['{controllers} has stopped', '{controllers} 已停止'],
  'not-elected.heading': [
    '{controllers} has not started: this replica is not the leader',
    '{controllers} 尚未启动：本副本不是 leader',
  ],
  unobserved: [
    'The objects of {n} {n:controller|controllers} are not shown: see harkctrl.Wrap',
    '有 {n} 个控制器的对象未显示，参见 harkctrl.Wrap',
  ],
  unobservedRuns: [
    '{name}: {failures} of {runs} reconciles failed',
    '{name}：调谐 {runs} 次，失败 {failures} 次',
  ],
  notElectedWhy: [
    'kubectl get lease shows whether there is one.',
    '可以用 kubectl get lease 查看当前有没有 leader。',
  ],
  'starting.heading': [
    '{controllers} has not started: it waits for its caches to sync',
    '{controllers} 尚未启动，正在等待首次列出对象',
  ],
  lacksOne: [
    '{key} tried to read {object}, which is not in the cache',
    '{key} 读取的 {object} 不在缓存中',
  ],
  lacksWhy: ['It will be reconciled again when that object appears.', '该对象出现后会再次运行。'],
  lacksMany: [
    '{controllers}: {n} keys tried to read an object that is not in the cache',
    '{controllers}：{n} 个 key 读取的对象不在缓存中',
  ],
  lacksSuchAs: [
    'Such as {object}. They will be reconciled again when their objects appear.',
    '例如 {object}。对象出现后会再次运行。',
  ],
  fights: [
    '{key} and another writer keep undoing each other in {object}',
    '{key} 与另一个写入方反复覆盖对方对 {object} 的修改',
  ],
  fightsWhy: ['Let only one of them manage {field}', '请只让其中一方管理 {field}'],
  fightsWith: [
    'The other one is {by}. Let only one of them manage {field}',
    '另一方是 {by}。请只让其中一方管理 {field}',
  ],
  andMoreInformers: [
    '{informer} and {n} more {n:informer|informers}',
    '{informer} 及另外 {n} 个 informer',
  ],
  lastChange: ['The last change was handled {age} ago.', '最近一次变化已在 {age} 前处理完。'],
  informersList: ['The informers are listing their objects.', 'Informer 正在列出对象。'],
  informerIs: ['{informer}: {state}', '{informer}：{state}'],
  blocks: ['{controllers} {c:has|have} not started', '{controllers} 未启动'],
  blocksKeys: [
    '{controllers} {c:has|have} not started; {n} {n:key waits|keys wait}',
    '{controllers} 未启动，{n} 个 key 在等待',
  ],
  blind: [
    '{controllers} {c:does|do} not see changes since {time}',
    '{controllers} 收不到 {time} 之后的变化',
  ],
  staleKeys: [
    'The cache is stale; {n} {n:key waits|keys wait} in {controllers}',
    '缓存已过期，{controllers} 有 {n} 个 key 在等待',
  ],
  keysWait: [
    '{controllers}: {n} {n:key waits|keys wait} for a cache or the API server',
    '{controllers}：{n} 个 key 在等待缓存或 API server',
  ],
  'behind.heading': ['{controllers} is falling behind', '{controllers} 处理跟不上'],
  'catching-up.heading': [
    '{controllers} is catching up; about {left} left',
    '{controllers} 正在消化积压，预计还需 {left}',
  ],
  'backlog.heading': ['{controllers} has a backlog', '{controllers} 有积压'],
  backlogWhy: [
    '{n} {n:key is waiting; it|keys are waiting; the oldest} has waited {age}',
    '{n} 个 key 在排队，最久的已等 {age}',
  ],
  backlogLength: [
    '{n} {n:key waits|keys wait}; for how long is not known',
    '{n} 个 key 在排队，等待时间未知',
  ],
  backlogRates: [
    '{come} keys/s are added and {done} keys/s are finished; {n} {n:is waiting; it|are waiting; the oldest} has waited {age}',
    '每秒新增 {come} 个 key，处理完 {done} 个；{n} 个在排队，最久的已等 {age}',
  ],
  overrun: [
    '{informer}: changes come faster than they are handled',
    '{informer}：变化来得太快，来不及处理',
  ],
  overrunWhy: [
    '{n} changes wait for a handler of {controllers}',
    '{n} 个变化在等待 {controllers} 的回调',
  ],
  'parked.one': ['{key} is parked, not retried any more', '{key} 已搁置，不再重试'],
  'parked.many': [
    '{n} {n:key is|keys are} parked, not retried any more',
    '{n} 个 key 已搁置，不再重试',
  ],
  'abandoned.one': ['{key} is given up, and will not run again', '{key} 已放弃，不会再运行'],
  'abandoned.many': [
    '{n} {n:key is|keys are} given up, and will not run again',
    '{n} 个 key 已放弃，不会再运行',
  ],
  'retrying.one': ['{key} is failing and will be retried', '{key} 失败，正在重试'],
  'retrying.many': [
    '{n} {n:key is|keys are} failing and will be retried',
    '{n} 个 key 失败，正在重试',
  ],
  'unfinished.one': [
    '{key} has failed, and this process does not retry it',
    '{key} 失败，本进程不再重试',
  ],
  'unfinished.many': [
    '{n} {n:key has|keys have} failed, and this process does not retry {n:it|them}',
    '{n} 个 key 失败，本进程不再重试',
  ],
  'filter-failed.one': ['--when has failed for {key}', '--when 对 {key} 求值失败'],
  'filter-failed.many': ['--when has failed for {n} {n:key|keys}', '--when 对 {n} 个 key 求值失败'],
  'panic.one': ['{key} panics when it runs', '{key} 运行时发生 panic'],
  'panic.many': [
    '{n} {n:key panics|keys panic} when {n:it runs|they run}',
    '{n} 个 key 运行时发生 panic',
  ],
  isStuckKey: ['{key} is stuck', '{key} 卡住了'],
  stuckWhy: [
    'Its reconcile does not return, and blocks a worker. Its page has the stack.',
    '调谐一直没有返回，占着一个 worker。点开可查看调用栈。',
  ],
  programStuckWhy: [
    'The program does not end, and blocks a worker.',
    '程序一直没有退出，占着一个 worker。',
  ],
  andMoreKeys: [' (and {n} more {n:key|keys})', '（另有 {n} 个 key）'],
  andOtherErrors: [
    ' (and {n} more {n:key|keys} with other errors)',
    '（另有 {n} 个 key 因其他错误失败）',
  ],
  loops: [
    '{key} runs in a loop of its own writes and is slowed down',
    '{key} 因自己的写入而循环运行，已被限速',
  ],
  triggersItself: [
    '{key} keeps triggering itself by its own writes',
    '{key} 不断被自己的写入再次触发',
  ],
  keepsChanging: [
    '{key} changes during each reconcile, and runs again',
    '{key} 每次调谐期间都有变化，随后再次运行',
  ],
  runsOften: [
    '{key} was reconciled {n} times in the last minute',
    '{key} 在最近一分钟调谐了 {n} 次',
  ],
  oldKeys: ['The keys of {controllers} are not current', '{controllers} 的 key 不是最新状态'],
  oldKeysWhy: [
    'Reading them takes long, so they are renewed only every few seconds, and at least every 30.',
    '读取它们很耗时，所以每隔几秒才更新一次，最长间隔 30 秒。',
  ],
  runsOftenWhy: [
    'Look for a short RequeueAfter, or a watched object that keeps changing.',
    '请检查 RequeueAfter 是否太短，或者监听的对象是否在不停变化。',
  ],
  loopRate: ['{n} {n:run|runs} a minute', '每分钟运行 {n} 次'],
  loopField: [
    '{n} {n:run|runs} a minute; last change: {field}',
    '每分钟运行 {n} 次；最近的变化是 {field}',
  ],
  loopFieldBy: [
    '{n} {n:run|runs} a minute; last change: {field}, by {by}',
    '每分钟运行 {n} 次；最近一次是 {by} 修改了 {field}',
  ],

  // Who causes the load
  load: ['Who causes the load?', '负载来自哪里？'],
  loadWindow: [
    'changes and reconciles of about the last minute, including those that began earlier',
    '统计最近约一分钟的变化和调谐，更早开始的调谐也计入',
  ],
  loadSampled: [
    'changes and reconciles of about the last minute, including those that began earlier; changes are sampled',
    '统计最近约一分钟的变化和调谐，更早开始的调谐也计入，变化次数为抽样估算',
  ],
  oldBytes: [
    'The cached bytes were counted {age} ago, because that takes long with so many objects.',
    '对象很多，统计很耗时，所以缓存大小是 {age} 前的数据。',
  ],
  namespace: ['Namespace', '命名空间'],
  queuedKeys: ['Queued', '排队'],
  workerTime: ['Worker time', 'worker 时间'],
  bytes: ['Cached', '缓存'],
  writer: ['Writer', '写入方'],
  changes: ['Changes', '变化次数'],
  others: ['All others', '其他'],
  noNamespace: ['No namespace', '无命名空间'],
  noWriter: ['Unknown, or a deletion', '未知或删除操作'],

  // From the API server to the workers
  flow: ['From the API server to the workers', '从 API server 到 worker'],
  apiServer: ['API server', 'API server'],
  eventsPerSecond: ['events/s', '事件/秒'],
  objects: ['{n} {n:object|objects}', '{n} 个对象'],
  soFar: ['{n} so far', '已列出 {n} 个'],
  stateFor: ['{state}; failing for {age}', '{state}；故障已持续 {age}'],
  moreNotShown: ['{n} more', '另有 {n} 个'],
  pending: ['{n} pending', '{n} 个待处理'],
  controllers: ['Controllers: queue and workers', '控制器：队列和 worker'],
  from: ['from {informers}', '来自 {informers}'],
  depth: ['Queue depth', '队列深度'],
  oldest: ['Oldest waiting', '最长等待'],
  busy: ['Workers busy', '忙碌 worker'],
  of: ['{n} of {all}', '{n}/{all}'],
  rate: ['Reconciles', '调谐'],
  perSecond: ['/s', '/秒'],
  handled: ['Last change', '最近的变化'],
  ago: ['{age} ago', '{age} 前'],

  // Runs and their causes
  lastRuns: ['Last runs', '最近的运行'],
  paused: ['paused', '已暂停'],
  pausedWithNew: ['paused, {n} new', '已暂停，有 {n} 条更新'],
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
  moreRuns: ['{n} more {n:run|runs}', '另有 {n} 次运行'],
  changedBy: ['{object} changed by {who}', '{who} 修改了 {object}'],
  changed: ['{object} changed', '{object} 有变化'],
  created: ['{object} created', '{object} 已创建'],
  createdBy: ['{object} created by {who}', '{who} 创建了 {object}'],
  deleted: ['{object} deleted', '{object} 已删除'],
  unselected: ['{object} no longer matches the selectors', '{object} 不再匹配选择器'],
  whichItReads: ['{change}, which it reads', '{change}（此 key 读取了它）'],
  reads: ['What it reads', '读取的对象'],
  readsHint: ['A change of these runs the key again', '这些对象变化时，此 key 会再次运行'],
  listIn: ['List of {kind} in {namespace}', '{namespace} 中的 {kind} 列表'],
  listOfAll: ['List of {kind}', '{kind} 列表'],
  isMissing: ['is not in the cache', '不在缓存中'],
  isEmpty: ['is empty', '为空'],
  doesNotExist: ['{missingObject} is not in the cache', '{missingObject} 不在缓存中'],
  hasReadMissing: [
    'It tried to read {object}, which is not in the cache. It will be reconciled again when that object appears.',
    '它读取的 {object} 不在缓存中，该对象出现后会再次运行。',
  ],
  moreReads: ['and {n} more', '另有 {n} 项'],
  interrupted: ['Interrupted', '被中断'],
  scope: ['The watched namespaces changed', '监听的命名空间有变化'],
  takeover: ['Existed when this process became the leader', '本进程成为 leader 时已存在'],
  'requeue-all': [
    'A change could not be mapped, or an optional kind came or went',
    '有变化无法映射到 key，或可选类型出现、消失',
  ],
  merged: ['{n} changes as one', '{n} 次变化合并处理'],
  initial: ['Existed when the controller started', '控制器启动时已存在'],
  relist: ['Found by a new list', '重新列出时发现'],
  resync: ['Resync; nothing changed', 'Resync，对象没有变化'],
  retry: ['Retry; nothing changed', '重试，对象没有变化'],
  program: ['Asked for by the program', '程序要求运行'],
  other: [
    'Not known; for example a retry, a timer or another object',
    '未知，例如重试、定时或其他对象的变化',
  ],
  preceded: ['Not known; before it:', '未知；运行之前：'],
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
  oneFailure: [
    'Only the keys of one problem on the overview are listed.',
    '这里只列出概览中某一个问题涉及的 key。',
  ],
  anyFailure: ['Remove this filter', '取消此筛选'],
  noMoreKeys: ['No further keys.', '后面没有 key 了。'],
  noKeys: ['No keys are known.', '没有已知的 key。'],
  needsWrapper: [
    'Under controller-runtime, only a controller with harkctrl.Wrap shows its objects.',
    '在 controller-runtime 下，只有使用 harkctrl.Wrap 的控制器才会显示对象。',
  ],
  select: ['Select {key}', '选择 {key}'],
  selectAll: ['Select all shown', '选择显示的全部 key'],

  // One key
  isDone: [
    'Reconciled {age} ago, with the version in the cache.',
    '{age} 前已按缓存中的版本调谐。',
  ],
  hasSucceeded: ['Its last run succeeded {age} ago.', '上次运行已在 {age} 前成功。'],
  isDeleted: [
    'The object was deleted. The last run was {age} ago.',
    '对象已删除，上次运行在 {age} 前。',
  ],
  isUnselected: [
    'The object no longer matches the selectors. The last run was {age} ago.',
    '对象不再匹配选择器，上次运行在 {age} 前。',
  ],
  isAbsent: [
    'The cache has no such object. The last run was {age} ago.',
    '缓存中没有该对象，上次运行在 {age} 前。',
  ],
  isAbandoned: [
    'Not reconciled: this process has given up, and does not try again.',
    '尚未调谐：本进程已放弃，不再重试。',
  ],
  isUnfinished: [
    'Not reconciled: this process is stopping or handing its Lease over, and leaves the key undone.',
    '尚未调谐：本进程正在停止或交出 Lease，不再处理该 key。',
  ],
  hasFilterFailed: [
    'Not reconciled: --when has failed for the newest change, so the program was not run.',
    '尚未调谐：--when 对最新的变化求值失败，所以没有运行程序。',
  ],
  isDryRun: [
    'Not reconciled: this is a dry run. Otherwise the program would have run for it.',
    '尚未调谐：当前是试运行，否则程序会处理它。',
  ],
  isElsewhere: [
    '{holder} holds the Lease of this key. Its dashboard shows the result.',
    '该 key 的 Lease 由 {holder} 持有，结果请看它的仪表盘。',
  ],
  isVacant: [
    'No leader is known for this key. The overview says why.',
    '未发现负责该 key 的 leader，原因见概览。',
  ],
  heldBy: ['Held by {holder}', '由 {holder} 负责'],
  isLongDone: [
    'Reconciled. Its last run is too long ago to be remembered.',
    '已调谐。上次运行距今太久，没有保留记录。',
  ],
  isRunning: ['Being reconciled now, for {age}.', '正在调谐，已运行 {age}。'],
  isRunningAgain: [
    'Being reconciled now, for {age}. {n} {n:try|tries} before this one failed.',
    '正在调谐，已运行 {age}。此前失败了 {n} 次。',
  ],
  isQueued: [
    'Not reconciled yet: it has waited for a free worker for {age}.',
    '尚未调谐：已等待空闲 worker {age}。',
  ],
  isQueuedBehind: [
    'Not reconciled yet: it has waited for a free worker for {age}; {n} {n:key is|keys are} ahead of it.',
    '尚未调谐：已等待空闲 worker {age}，前面还有 {n} 个 key。',
  ],
  isBlocked: [
    'Not reconciled: the workers of {controller} have not started, because they wait for the informer {informer}.',
    '尚未调谐：{controller} 的 worker 还没启动，正在等待 informer {informer}。',
  ],
  isRetrying: [
    'Not reconciled: {n} {n:try has failed|tries in a row have failed}. The next one is in {due}.',
    '尚未调谐：已连续失败 {n} 次，{due} 后再试。',
  ],
  isNotReady: [
    'Not ready yet: its last run has asked for another try, which is in {due}. This counts as no failure.',
    '尚未就绪：上次运行要求稍后再试，{due} 后重试，不算作失败。',
  ],
  isRetryingLater: [
    'Not reconciled: {n} {n:try has failed|tries in a row have failed}. It is retried after a backoff.',
    '尚未调谐：已连续失败 {n} 次，退避后再试。',
  ],
  isUnreconciled: [
    'This process has not begun a reconcile of this object.',
    '本进程还没有开始调谐该对象。',
  ],
  isOutdated: [
    'It has changed since its last run began. harkctrl.NewQueue would show whether it is queued.',
    '上次运行开始后对象有变化。使用 harkctrl.NewQueue 可以看到它是否在排队。',
  ],
  hasChanged: ['The object has changed since its last run began.', '上次运行开始后，对象有变化。'],
  isParked: [
    'Not reconciled: parked {age} ago and not retried any more. It runs again when its object or a related one changes{byHand}.',
    '尚未调谐：{age} 前已搁置，不再重试。对象或相关对象变化{byHand}后才会再运行。',
  ],
  orByHand: [', or when you requeue it', '、手动重新入队'],
  isScheduled: [
    'Reconciled. Its last run asked for another one, in {due}.',
    '已调谐。上次运行要求 {due} 后再运行一次。',
  ],
  isWaiting: [
    'Not reconciled: it waits for a cache or the API server, and runs as soon as the wait ends. This counts as no failure.',
    '尚未调谐：正在等待缓存或 API server，恢复后立即运行，不算作失败。',
  ],
  isSkipped: ['Never queued: no change of it led to a run.', '从未入队：它的变化都没有触发运行。'],
  isDropped: [
    'Never queued: a filter dropped {n:its only change|all of its {n} changes}.',
    '从未入队：它的 {n} 次变化都被过滤条件丢弃。',
  ],
  isChangedSince: [
    'Reconciled. The changes below came later, and led to no run.',
    '已调谐。下列变化发生在此之后，没有触发运行。',
  ],
  changesWithoutRun: ['Changes without a run', '未触发运行的变化'],
  droppedCount: [
    'a filter has dropped {n} {n:change|changes}, the last {age} ago',
    '过滤条件共丢弃 {n} 次变化，最近一次在 {age} 前',
  ],
  terminating: ['Terminating', '删除中'],
  isTerminating: [
    'The object is being deleted. No run is due.',
    '对象正在删除，没有待运行的调谐。',
  ],
  waitsForFinalizers: [
    'Its deletion waits for the {n:finalizer|finalizers} {finalizers}.',
    '删除正在等待 finalizer：{finalizers}。',
  ],
  hasUnwatchedChild: [
    'Its child {child} is not watched: it was written {age} ago with labels that do not match {selectors}.',
    '子对象 {child} 未被监听：{age} 前写入时的标签不匹配 {selectors}。',
  ],
  orSelector: [' or ', ' 或 '],
  isLoop: [
    'It runs in a loop of its own writes and is slowed down: {facts}.',
    '它因自己的写入而循环运行，已被限速：{facts}。',
  ],
  isResting: ['It rests between two runs.', '正在两次运行之间暂停。'],
  isDelayed: ['Its next run is delayed. It is queued in {due}.', '下次运行已推迟，{due} 后入队。'],
  isStuck: [
    'Stuck: its reconcile began {age} ago and has not returned.',
    '卡住了：调谐在 {age} 前开始，至今没有返回。',
  ],
  isLimited: [
    'Not reconciled: {n} {n:try has failed|tries in a row have failed}. The next one is due, and waits for the limit of all retries.',
    '尚未调谐：已连续失败 {n} 次。下次重试已到时间，但受重试总速率限制，仍在等待。',
  ],
  expectedWait: ['It is expected to run in about {wait}.', '预计约 {wait} 后运行。'],
  stillFailing: ['{n:Its last try has|Its last {n} tries have} failed.', '此前已连续失败 {n} 次。'],
  classOnly: ['Class: {class}', '类别：{class}'],
  classAndLane: ['Class: {class} · Lane: {lane}', '类别：{class} · 通道：{lane}'],
  'class.routine': ['routine work', '例行任务'],
  'class.change': ['change', '变化'],
  'class.urgent': ['urgent', '紧急'],
  limited: ['retry limit', '重试限速'],
  stack: ['Stack', '调用栈'],
  stackTime: ['when it became stuck', '记录于发现卡住时'],
  stackPanic: ['of its last panic', '记录于最近一次 panic'],
  stackRecent: ['when all workers were last found busy', '记录于最近一次发现所有 worker 都在忙时'],
  outOfDate: [
    'Changes of {informer} have not been seen for {age}: this may be out of date.',
    '已有 {age} 收不到 {informer} 的变化，以上内容可能已过时。',
  ],
  notSynced: [
    '{key} is not known yet: its kind has not been listed.',
    '暂时查不到 {key}：该类型还没有列出。',
  ],
  mayExist: ['This page cannot tell whether {key} exists.', '本页无法判断 {key} 是否存在。'],
  notWatched: [
    '{key} is not among the objects that this program has cached.',
    '本程序的缓存中没有 {key}。',
  ],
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
    'The data and annotations of a Secret are hidden. The code behind REDACTED/ differs when the value does. In labels and errors, only values of 6 bytes or more are found and hidden, and some may be missed.',
    'Secret 的数据和注解已隐去，REDACTED/ 后的代码随值变化。标签和错误信息里只能识别并隐去 6 字节及以上的值，且可能有遗漏。',
  ],
  copyLink: ['Copy link', '复制链接'],
  copied: ['Link copied', '链接已复制'],
  notCopied: [
    'The browser does not allow copying here. Copy the link from the address bar.',
    '浏览器不允许在此复制，请从地址栏复制链接。',
  ],

  // Requeue
  runNow: ['Run now…', '立即运行…'],
  requeueN: ['Requeue {n}…', '重新入队 {n} 个…'],
  askRequeue: ['Requeue {n} {n:key|keys}?', '将 {n} 个 key 重新入队？'],
  askParked: [
    '{n:It runs|They run} as soon as a worker is free. Tries are counted from 1 again.',
    '有空闲 worker 时立即运行，尝试次数从 1 重新计。',
  ],
  askRetrying: [
    '{n:It runs|They run} as soon as a worker is free, without waiting for the next try.',
    '有空闲 worker 时立即运行，不再等到下次重试。',
  ],
  askOthers: [
    '{n:It runs|They run} as soon as a worker is free. {n:The object itself is|The objects themselves are} not changed.',
    '有空闲 worker 时立即运行。对象本身不会改变。',
  ],
  askInTurn: ['{n:It is|They are} added to the queue like a change.', '像普通变化一样加入队列。'],
  andMore: ['and {n} more', '以及另外 {n} 个'],
  token: ['Token', '令牌'],
  tokenHelp: [
    'hark prints it when it starts. In your own program, Dashboard.Token returns it.',
    'hark 启动时会打印；在自己的程序中由 Dashboard.Token 返回。',
  ],
  cancel: ['Cancel', '取消'],
  doRequeue: ['Requeue', '重新入队'],
  requeued: ['{n} {n:key|keys} requeued', '{n} 个 key 已重新入队'],
  unknown: ['unknown', '找不到'],
  notRequeued: ['. {n} not requeued: {why}', '。{n} 个未入队：{why}'],
  cannotRun: ['{why}', '控制器现在无法运行'],
  readOnly: [
    'Read-only. To requeue here, start hark with {flag}, or set {option}.',
    '只读。如需在此重新入队，请在启动 hark 时加上 {flag}，或设置 {option}。',
  ],

  // Informers
  informer: ['Informer', 'Informer'],
  count: ['Objects', '对象'],
  size: ['Size', '大小'],
  events: ['Events/s', '事件/秒'],
  lastEvent: ['Last contact', '最近联系'],
  relists: ['Relists', '重新列出'],
  users: ['Known users', '已知使用方'],
  neverListed: ['Nothing has been listed for {age}.', '已有 {age} 未能列出对象。'],
  heardNothing: ['No change has been seen for {age}.', '已有 {age} 收不到变化。'],
  triesFailed: ['{n} {n:try has|tries have} failed.', '已失败 {n} 次。'],
  startsLater: [
    '{controllers} {c:does|do} not start before this is solved.',
    '问题解决前 {controllers} 不会启动。',
  ],
  goesOn: [
    '{controllers} {c:goes|go} on with {objects} as of {time}.',
    '{controllers} 继续使用 {time} 时的数据（{objects}）。',
  ],
  waitsForCache: [
    'The cache is stale, so the keys of {controllers} that need it wait.',
    '缓存已过期，{controllers} 中依赖它的 key 暂缓运行。',
  ],
  nextTry: ['Next try in {due}.', '{due} 后重试。'],
  grant: [
    'This rule in the {role} of the program would solve it:',
    '在本程序的 {role} 中加入以下规则即可解决：',
  ],

  // Several clusters
  cluster: ['Cluster', '集群'],
  clusters: ['Clusters', '集群'],
  nClusters: ['{n} clusters', '{n} 个集群'],
  clusterCount: ['{all} in all', '共 {all} 个'],
  clustersInTrouble: ['{failing} of {all} in trouble', '共 {all} 个，{failing} 个有故障'],
  moreClusters: ['{n} more {n:cluster is|clusters are} in trouble', '另有 {n} 个集群有故障'],
  searchClusters: ['Search for a cluster’s address', '按地址搜索集群'],
  noCluster: ['No cluster has this text in its address.', '没有地址匹配的集群。'],
  moreClustersMatch: [
    '{n} more {n:cluster matches|clusters match}. Type more of the address.',
    '另有 {n} 个集群匹配，请输入更完整的地址。',
  ],
  clusterFails: ['{informer}: ', '{informer}：'],
  failsInClusters: ['fails in {failing} of {all} clusters', '{all} 个集群中有 {failing} 个出错'],
  worstCluster: [
    'This informer fails in {failing} of {all} clusters, for example in {host}:',
    '该 informer 在 {all} 个集群中有 {failing} 个出错，以 {host} 为例：',
  ],
  clusterSums: [
    'These are the sums of all clusters. To see one cluster, search for it on the overview.',
    '以下是所有集群的合计。要查看单个集群，请在概览页搜索。',
  ],
  informersOf: ['Informers of {host}', '{host} 的 informer'],
  noInformersOf: [
    'This cluster has no informers, or has been removed.',
    '该集群没有 informer，或者已被移除。',
  ],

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

// hasText tells whether there is a text of that name: a newer server may send
// codes that the page does not know.
export const hasText = name => Object.hasOwn(texts, name);

// t returns a text with its values filled in. Values may be markup.
export function t(name, values = {}) {
  const template = texts[name][language.now === 'zh' ? 1 : 0];

  // Plurals go first, because the plural form may contain placeholders.
  const plural = /\{(\w+):([^|{}]*)\|((?:[^{}]|\{\w+\})*)\}/g;
  const text = template.replace(plural, (_, n, one, many) => (values[n] === 1 ? one : many));

  // split keeps the captured names, so every second piece is the name of a
  // value.
  const pieces = text.split(/\{(\w+)\}/);
  return html`${pieces.map((piece, n) => (n % 2 ? show(values[piece]) : piece))}`;
}

const show = value => (typeof value === 'number' ? number(value) : value);

// number writes a number with its thousands, and without decimals unless some
// are asked for: 3,214.
export const number = (n, decimals = 0) =>
  n.toLocaleString('en-US', { minimumFractionDigits: decimals, maximumFractionDigits: decimals });
