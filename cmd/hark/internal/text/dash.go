package text

// Texts about the dashboard.
var (
	Dashboard     = message("dashboard: {url}", "仪表盘：{url}")
	DashFlagAlone = message("{flag} needs --dash HOST:PORT", "{flag} 需要 --dash HOST:PORT")
	BadDashAddr   = message(
		"--dash must be HOST:PORT or off, not {addr}",
		"--dash 必须是 HOST:PORT 或 off，不能是 {addr}")
	BadDashHost = message(
		"--dash-host must be a host name without a port, not {host}",
		"--dash-host 必须是不带端口的主机名，不能是 {host}")
	NoDashAddr  = message("the dashboard cannot be served: {reason}", "无法启动仪表盘：{reason}")
	TryDashPort = message(
		"--dash 127.0.0.1:0, which takes a free port",
		"用 --dash 127.0.0.1:0，由系统选择空闲端口")

	InspectShort = message(
		"Print what controllers do, and why a key failed",
		"打印控制器的状态，以及某个 key 失败的原因")
	InspectLong = message(`Print the dashboard of a program: problems, controllers, informers, who causes the load, and
failing keys. With KEY, print its state, its last runs with their causes, and the object.

ADDR is the address of the dashboard, HOST:PORT or a URL. KEY is
CONTROLLER/NAMESPACE/NAME. NAMESPACE/NAME or NAME is enough if only one key matches.`,
		`打印程序仪表盘上的内容：需要关注的问题、控制器、informer、负载来源和失败的 key。
指定 KEY 时，打印它的状态、最近几次运行及其原因，以及对象本身。

ADDR 是仪表盘的地址：HOST:PORT 或 URL。KEY 写作 CONTROLLER/NAMESPACE/NAME；
不会混淆时，也可以只写 NAMESPACE/NAME 或 NAME。`)
	InspectExamples = message(`{command} inspect 127.0.0.1:8088
{command} inspect 127.0.0.1:8088 shop/checkout
{command} inspect 127.0.0.1:8088 -o json`, `{command} inspect 127.0.0.1:8088
{command} inspect 127.0.0.1:8088 shop/checkout
{command} inspect 127.0.0.1:8088 -o json`)
	NoDashGiven  = message("the address of a dashboard is missing", "缺少仪表盘的地址")
	TryDashGiven = message(
		"{command} 127.0.0.1:8088, with the address of the dashboard",
		"{command} 127.0.0.1:8088，换成仪表盘的地址")
	BadDashURL = message(
		"{addr} is not an address: want HOST:PORT or a URL",
		"{addr} 不是地址，应为 HOST:PORT 或 URL")
	NoDashThere = message(
		"no dashboard answers at {addr}: {reason}",
		"{addr} 上没有仪表盘：{reason}")
	NoDashboard = message("{addr} is not a dashboard of Hark", "{addr} 不是 Hark 的仪表盘")
	TryDashRuns = message(
		"the address that hark prints with --dash HOST:PORT, or the one where your own program serves its dash.Dashboard",
		"使用 hark 加 --dash HOST:PORT 时打印出的地址，或你自己的程序提供 dash.Dashboard 的地址")
	NoSuchKey   = message("the dashboard knows no key {key}", "仪表盘上没有名为 {key} 的 key")
	KeyMayExist = message(
		"{problem}, but the object may exist: {reason}",
		"{problem}，但该对象可能存在：{reason}")
	TryFullKey = message("CONTROLLER/NAMESPACE/NAME", "CONTROLLER/NAMESPACE/NAME")
	ManyKeys   = message("several keys are named {key}", "有多个 key 名为 {key}")

	DashUp        = message("up {age}", "已运行 {age}")
	DashServer    = message("API server {version}", "API server {version}")
	DashAllWell   = message("Nothing needs attention.", "没有需要关注的问题。")
	DashRead      = message("{change}, which it reads", "{change}（此 key 读取了它）")
	DashListIn    = message("list of {kind} in {namespace}", "{namespace} 中的 {kind} 列表")
	DashListOfAll = message("list of {kind}", "{kind} 列表")
	DashMoreReads = message("… and {count} more", "……另有 {count} 项")
	DashGap       = message("… {runs} more {runs:try|tries}", "……另有 {runs} 次尝试")

	DashCheckedWatches = message(
		"Checked: no watch reports a lasting failure.",
		"已检查：没有 watch 报告持续失败。")
	DashCheckedRuns = message(
		"No reconcile is failing or stuck, and no queue has a backlog.",
		"没有失败或卡住的调谐，队列也没有积压。")
	DashNoControllers = message(
		"No controller is shown, so no reconcile was checked.",
		"这里没有显示控制器，因此未检查调谐。")
	DashForeignLimits = message(
		"Not visible under controller-runtime: Owns and Watches with their writers, predicates, what has triggered a run, and fights. hark.Manager shows these.",
		"在 controller-runtime 下看不到 Owns、Watches 及其写入方、predicate、每次运行由什么触发，以及写入争抢；hark.Manager 能显示这些。")
	DashLengthOnly = message(
		"{controllers}: the queue tells only its length. harkctrl.NewQueue would show which keys wait, and for how long.",
		"{controllers} 的队列只提供长度。使用 harkctrl.NewQueue 可以看到哪些 key 在排队、等了多久。")
	DashUnreconciled = message(
		"{controller}: {keys} {keys:object has|objects have} not run yet.",
		"{controller}：{keys} 个对象尚未运行。")
	DashPreceded = message("not known; before it:", "未知；运行之前：")
	DashChanged  = message("since its last run began", "发生在上次运行开始之后")

	DashStandsBy = message("This process is standing by.", "本进程正在待命。")
	DashWellHere = message(
		"The keys of this process have no problems.",
		"本进程负责的 key 没有问题。")
	DashOthersWork = message(
		"Working elsewhere: {others}. Their runs and failures are not shown here.",
		"{others} 正在工作，其运行和失败情况不在此显示。")

	AgainIfChanged = message(
		"when its object or a related one changes; to run it by hand, start hark with --dash-actions, or set dash.Options.Actions",
		"对象或相关对象变化后；若要手动运行，请在启动 hark 时加上 --dash-actions，或设置 dash.Options.Actions")
	AgainByHand = message(
		"when its object or a related one changes, or by hand: {url}",
		"对象或相关对象变化后，或在此手动运行：{url}")

	AttentionInformer = message(
		"{informer}: {state}; used by {controllers}",
		"{informer}：{state}；使用者 {controllers}")
	OneParked       = message("{key} is parked, not retried any more", "{key} 已搁置，不再重试")
	OneRetrying     = message("{key} fails and is retried", "{key} 失败，正在重试")
	OnePanic        = message("{key} panics when it runs", "{key} 运行时 panic")
	AttentionParked = message(
		"{keys} {keys:key is|keys are} parked, not retried any more",
		"{keys} 个 key 已搁置，不再重试")
	AttentionRetrying = message(
		"{keys} {keys:key fails and is|keys fail and are} retried",
		"{keys} 个 key 失败，正在重试")
	AttentionPanic  = message("{keys} {keys:key|keys} panicked", "{keys} 个 key 运行时 panic")
	AttentionBehind = message(
		"{controllers} is falling behind, {keys} {keys:key waits|keys wait}",
		"{controllers} 处理跟不上，{keys} 个 key 在等待")
	AttentionOverrun = message(
		"{controllers} is slow, {keys} {keys:event waits|events wait}",
		"{controllers} 处理太慢，{keys} 个事件在等待")
	AttentionNoWorker = message(
		"{controllers}: no leader is known for the Lease {leases}",
		"{controllers}：未发现 Lease {leases} 的 leader")
	AttentionLoop = message(
		"{key} runs in a loop of its own writes and is slowed down",
		"{key} 因自己的写入而循环运行，已被限速")
	AttentionStale = message(
		"{informer}: {state}; {keys} {keys:key waits|keys wait} in {controllers}",
		"{informer}：{state}；{controllers} 有 {keys} 个 key 在等待")
	AttentionWaiting = message(
		"{controllers}: {keys} {keys:key waits|keys wait} for a cache or the API server",
		"{controllers}：{keys} 个 key 在等待缓存或 API server")
	DashAndNoLeader = message(
		"{problem}; no leader is known for the Lease {leases}",
		"{problem}；未发现 Lease {leases} 的 leader")
	DashStale      = message("{state}, cache is stale", "{state}，缓存已过期")
	AttentionStuck = message(
		"{key} is stuck: its reconcile does not return",
		"{key} 卡住了：调谐一直没有返回")
	AttentionMore = message(
		"{problem} (and {keys} more {keys:key|keys})",
		"{problem}（另有 {keys} 个 key）")
	AttentionOtherErrors = message(
		"{problem} (and {keys} more {keys:key|keys} with other errors)",
		"{problem}（另有 {keys} 个 key 因其他错误失败）")
	AttentionFight = message(
		"{key} and another writer keep undoing each other in {object}",
		"{key} 与另一个写入方反复覆盖对方对 {object} 的修改")
	AttentionAllStuck = message(
		"{controllers}: all workers are stuck, and none has finished",
		"{controllers}：所有 worker 都卡住了，没有完成任何调谐")
	AttentionUnusable = message(
		"{controllers}: this process could not take over the Lease {leases}",
		"{controllers}：本进程无法接管 Lease {leases}")

	NoticeStopped  = message("{controllers} has stopped", "{controllers} 已停止")
	NoticeStarting = message(
		"{controllers} has not started: it waits for its caches to sync",
		"{controllers} 尚未启动，正在等待首次列出对象")
	NoticeNotElected = message(
		"{controllers} has not started: this replica is not the leader; kubectl get lease shows whether there is one",
		"{controllers} 尚未启动：本副本不是 leader，可以用 kubectl get lease 查看当前有没有 leader")
	NoticeUnobserved = message(
		"the objects of {keys} {keys:controller|controllers} are not shown: see harkctrl.Wrap",
		"有 {keys} 个控制器的对象未显示，参见 harkctrl.Wrap")
	DashUnobservedRuns = message(
		"{name}: {failures} of {runs} reconciles failed",
		"{name}：调谐 {runs} 次，失败 {failures} 次")
	NoticeTakingOver = message(
		"{controllers}: the Lease {leases} is changing hands",
		"{controllers}：Lease {leases} 正在交接")
	NoticeAllBusy = message(
		"{controllers}: all workers are busy, and none has finished",
		"{controllers}：所有 worker 都在忙，没有完成任何调谐")
	NoticeSlow = message(
		"the reconcile of {key} is still running",
		"{key} 的调谐仍在运行")
	NoticeLooping = message(
		"{key} keeps triggering itself by its own writes",
		"{key} 不断被自己的写入再次触发")
	NoticeChanging = message(
		"{key} changes during each reconcile, and runs again",
		"{key} 每次调谐期间都有变化，随后再次运行")
	NoticeFrequent = message(
		"{key} was reconciled {runs} times in the last minute",
		"{key} 在最近一分钟调谐了 {runs} 次")
	NoticeCatchingUp = message(
		"{controllers} is catching up: {keys} {keys:key waits|keys wait}, about {left} left",
		"{controllers} 正在消化积压：{keys} 个 key 在等待，预计还需 {left}")
	NoticeBacklog = message(
		"{controllers} has a backlog of {keys} {keys:key|keys}",
		"{controllers} 积压了 {keys} 个 key")
	NoticeMissingObjects = message(
		"{controllers}: {keys} keys have read an object that is not in the cache, such as {object}",
		"{controllers}：{keys} 个 key 读取的对象不在缓存中，例如 {object}")
	OneMissingObject = message(
		"{key} has read {object}, which is not in the cache",
		"{key} 读取的 {object} 不在缓存中")
	DashListing = message(
		"The informers are listing their objects.",
		"Informer 正在列出对象。")
	DashRates = message(
		"{come} keys/s are added and {done} keys/s are finished",
		"每秒新增 {come} 个 key，处理完 {done} 个")
	DashMoreInformers = message("{informer} and {count} more", "{informer} 及另外 {count} 个")
	DashIsMissing     = message("{read} (not in the cache)", "{read}（不在缓存中）")
	DashIsEmpty       = message("{read} (empty)", "{read}（为空）")

	LoopRate    = message("{runs} {runs:run|runs} a minute", "每分钟运行 {runs} 次")
	LoopField   = message("{rate}; last change: {field}", "{rate}；最近的变化：{field}")
	DashLimited = message("retry limit", "重试限速")
	DashDropped = message(
		"{count} {count:change|changes}, the last {age} ago",
		"{count} 次变更，最近一次在 {age} 前")
	DashFinalizers = message(
		"waits for {count} {count:finalizer|finalizers}: {finalizers}",
		"等待 {count} 个 finalizer：{finalizers}")
	DashNoFinalizer = message(
		"no entry in metadata.finalizers is known",
		"未发现 metadata.finalizers 中有条目")
	DashUnwatched = message(
		"{child}, written {age} ago with labels that do not match {selectors}",
		"{child}，{age} 前写入时的标签不匹配 {selectors}")
	DashOr    = message("or", "或")
	DashAbout = message("about {age}", "约 {age}")
	DashLoad  = message(
		"Who causes the load? About the last minute counts, including reconciles that began earlier.",
		"负载来自哪里？按最近约一分钟统计，更早开始的调谐也计入。")
	DashSampled     = message("Changes are estimated from a sample.", "变化次数为抽样估算。")
	DashOthers      = message("(others)", "（其他）")
	DashNoNamespace = message("(no namespace)", "（无命名空间）")
	DashNoWriter    = message("(unknown)", "（未知）")

	HeadController = message("CONTROLLER", "控制器")
	HeadInformer   = message("INFORMER", "INFORMER")
	HeadState      = message("STATE", "状态")
	HeadSince      = message("FOR", "持续")
	HeadQueued     = message("QUEUED", "排队")
	HeadOldest     = message("OLDEST", "最长等待")
	HeadRunning    = message("RUNNING", "运行")
	HeadFailing    = message("FAILING", "失败")
	HeadParked     = message("PARKED", "搁置")
	HeadScheduled  = message("SCHEDULED", "已安排")
	HeadRuns       = message("RUNS/S", "每秒调谐")
	HeadHandled    = message("LAST CHANGE", "最近处理")
	HeadObjects    = message("OBJECTS", "对象")
	HeadEvents     = message("EVENTS/S", "每秒事件")
	HeadLast       = message("LAST CONTACT", "最近联系")
	HeadScope      = message("SCOPE", "范围")
	HeadKey        = message("KEY", "KEY")
	HeadTries      = message("TRIES", "尝试")
	HeadNext       = message("NEXT", "下次")
	HeadError      = message("ERROR", "错误")
	HeadAgain      = message("RUNS AGAIN", "再次运行")
	HeadAhead      = message("AHEAD", "排在前面")
	HeadClass      = message("CLASS", "类别")
	HeadLane       = message("LANE", "通道")
	HeadWait       = message("EXPECTED WAIT", "预计等待")
	HeadStack      = message("STACK", "调用栈")
	HeadLease      = message("LEASE", "LEASE")
	HeadFrom       = message("FROM", "原持有者")
	HeadTo         = message("TO", "新持有者")
	HeadNamespace  = message("NAMESPACE", "命名空间")
	HeadWorkerTime = message("WORKER TIME", "WORKER 时间")
	HeadCached     = message("CACHED", "缓存")
	HeadWriter     = message("WRITER", "写入方")
	HeadChanges    = message("CHANGES", "变化次数")
	HeadWaitsFor   = message("WAITS FOR", "等待")
	HeadStale      = message("CANNOT SEE CHANGES OF", "收不到变化")
	HeadReads      = message("READS", "读取")
	HeadDropped    = message("DROPPED BY FILTER", "被过滤")
	HeadNoRun      = message("NO RUN FOR", "未触发运行")
	HeadDeleting   = message("BEING DELETED", "正在删除")
	HeadUnwatched  = message("CHILD NOT WATCHED", "未监听的子对象")
	HeadChanged    = message("CHANGED", "有变化")
	HeadRecentRuns = message("RUNS IN THE LAST MINUTE", "最近一分钟运行次数")
	HeadHolder     = message("HELD BY", "持有者")
	HeadLoop       = message("LOOP", "循环")
	HeadTime       = message("TIME", "时间")
	HeadTry        = message("TRY", "次数")
	HeadResult     = message("RESULT", "结果")
	HeadWaited     = message("WAITED", "等待")
	HeadRan        = message("RAN", "耗时")
	HeadWhy        = message("WHY", "原因")
)

// dashStates are the codes in a dashboard's documents.
var dashStates = map[string]Message{
	"forbidden":    message("forbidden", "无权限"),
	"unauthorized": message("unauthorized", "凭据无效"),
	"missing":      message("kind not found", "类型不存在"),
	"optional":     message("optional, not installed", "可选，未安装"),
	"throttled":    message("throttled", "被限流"),
	"unreachable":  message("unreachable", "无法连接"),
	"silent":       message("no answer", "无响应"),
	"stale":        message("cache is stale", "缓存已过期"),
	"waiting":      message("waiting", "等待中"),
	"listing":      message("listing", "正在列出"),
	"watching":     message("watching", "监听中"),
	"stopped":      message("stopped", "已停止"),
	"not-started":  message("not started", "未启动"),
	"idle":         message("idle", "空闲"),
	"keeping-up":   message("keeping up", "处理及时"),
	"behind":       message("falling behind", "处理跟不上"),
	"backlog":      message("has a backlog", "有积压"),
	"catching-up":  message("catching up", "积压正在消化"),
	"all-busy":     message("all workers busy", "所有 worker 都在忙"),
	"all-stuck":    message("all workers stuck", "所有 worker 都卡住了"),
	"taking-over":  message("failover under way", "正在切换 leader"),
	"standby":      message("standing by", "待命中"),
	"no-worker":    message("not working", "未在工作"),
	"elsewhere":    message("not handled here", "非本进程处理"),
	"abandoned":    message("given up", "已放弃"),
	"running":      message("running", "运行中"),
	"stuck":        message("stuck", "卡住"),
	"routine":      message("routine", "例行"),
	"change":       message("change", "变化"),
	"urgent":       message("urgent", "紧急"),
	"queued":       message("queued", "排队中"),
	"retrying":     message("retrying", "重试中"),
	"parked":       message("parked", "已搁置"),
	"scheduled":    message("scheduled", "已安排"),
	"done":         message("done", "已完成"),
	"terminating":  message("terminating", "删除中"),

	"unreconciled": message("not run yet", "尚未运行"),
	"outdated":     message("changed since its last run", "运行后有变化"),
	"working":      message("working", "工作中"),
	"server-error": message("server error", "服务端报错"),
	"undecodable":  message("cannot be decoded", "无法解码"),

	"skipped":     message("not queued", "未入队"),
	"succeeded":   message("succeeded", "成功"),
	"requeued":    message("succeeded", "成功"),
	"retried":     message("failed", "失败"),
	"interrupted": message("interrupted", "被中断"),
	"initial":     message("existed at the start", "启动时已存在"),
	"relist":      message("found in a list", "重新列出时发现"),
	"resync":      message("resync", "resync"),
	"retry":       message("retry after", "退避后重试"),
	"after":       message("asked for by the last run, after", "上次运行要求，间隔"),
	"manual":      message("requeued by hand", "手动重新入队"),
	"other":       message("not known", "未知"),
	"program":     message("asked for by the program", "程序要求"),
	"scope":       message("the watched namespaces changed", "监听的命名空间有变化"),
	"takeover": message(
		"existed when this process became the leader",
		"本进程成为 leader 时已存在"),
	"requeue-all": message(
		"a change could not be mapped, or an optional kind came or went, so all keys run",
		"有变化无法映射到 key，或可选类型出现、消失，因此全部运行"),
	"unselected": message("no longer selected", "不再匹配选择器"),
	"not found":  message("not in the cache", "不在缓存中"),
	"added":      message("added", "已创建"),
	"modified":   message("modified", "已修改"),
	"deleted":    message("deleted", "已删除"),

	"move.Created":  message("it was new", "Lease 是新建的"),
	"move.Released": message("its holder stopped and released it", "原持有者正常退出并释放了它"),
	"move.NotReady": message("the caches of its holder were not synced", "原持有者的缓存没有同步"),
	"move.Balanced": message("the processes share the shards evenly", "各进程重新均分分片"),
	"move.Expired":  message("its holder did not renew it in time", "原持有者没有按时续期"),
	"move.Resumed": message(
		"it had lost the Lease, and has renewed it",
		"它一度失去 Lease，现已续期成功"),
	"move.Unknown": message("this process did not see why", "本进程没有观察到原因"),
}

// DashState returns the words for a code, and whether the catalogue has them.
func DashState(code string) (Message, bool) {
	m, ok := dashStates[code]
	return m, ok
}
