package text

// This file holds the help, the errors and the tables of "hark inspect", which
// prints the dashboard of a running program. Its list of problems is in
// inspect_problems.go. A name that begins with Head is the heading of a column
// or the label of a row.
//
// The command prints an overview, or the details of the key that its argument
// KEY names. A key stands for an object that a controller reconciles, and a run
// is one reconcile of a key. A parked key has failed, and is not retried until
// something changes.

// The help of the command.
var (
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
{command} inspect 127.0.0.1:8088 -o json`,
		`{command} inspect 127.0.0.1:8088
{command} inspect 127.0.0.1:8088 shop/checkout
{command} inspect 127.0.0.1:8088 -o json`)
)

// Errors and hints for an ADDR that does not lead to a dashboard.
var (
	DashAddrMissing = message("the address of a dashboard is missing", "缺少仪表盘的地址")

	TryDashAddr = message(
		"{command} 127.0.0.1:8088, with the address of the dashboard",
		"{command} 127.0.0.1:8088，换成仪表盘的地址")
	TooManyKeys = message(
		"{command} takes an address and at most one key, but also got {value}",
		"{command} 只接受一个地址和最多一个 key，多余的参数：{value}")
	BadDashURL = message(
		"{addr} is not an address: want HOST:PORT or a URL",
		"{addr} 不是地址，应为 HOST:PORT 或 URL")
	DashUnreachable = message(
		"no dashboard answers at {addr}: {reason}",
		"{addr} 上没有仪表盘：{reason}")
	NotADashboard = message("{addr} is not a dashboard of Hark", "{addr} 不是 Hark 的仪表盘")

	DashAnswerTooLarge = message(
		"the answer of {addr} exceeds the limit of {limit} MiB",
		"{addr} 的响应超过了 {limit} MiB 的上限")

	TryPrintedDashAddr = message(
		"the address that hark prints with --dash HOST:PORT, or the one where your own program serves its dash.Dashboard",
		"使用 hark 加 --dash HOST:PORT 时打印出的地址，或你自己的程序提供 dash.Dashboard 的地址")
)

// Errors and hints for a KEY that does not name exactly one key.
var (
	NoSuchKey = message("the dashboard knows no key {key}", "仪表盘上没有名为 {key} 的 key")

	KeyMayExist = message(
		"{problem}, but the object may exist: {reason}",
		"{problem}，但该对象可能存在：{reason}")
	AmbiguousKey = message("several keys are named {key}", "有多个 key 名为 {key}")
	TryFullKey   = message("CONTROLLER/NAMESPACE/NAME", "CONTROLLER/NAMESPACE/NAME")
)

// The first line of the overview, which is printed if no KEY is given.
var (
	DashUptime        = message("up {age}", "已运行 {age}")
	DashServerVersion = message("API server {version}", "API server {version}")
)

// The overview's table of controllers, and the notes on it.
var (
	HeadController = message("CONTROLLER", "控制器")
	HeadQueued     = message("QUEUED", "排队")
	HeadOldest     = message("OLDEST", "最长等待")
	HeadRunning    = message("RUNNING", "运行")
	HeadFailing    = message("FAILING", "失败")
	HeadParked     = message("PARKED", "搁置")
	HeadScheduled  = message("SCHEDULED", "已安排")
	HeadRunRate    = message("RUNS/S", "每秒调谐")
	HeadLastChange = message("LAST CHANGE", "最近处理")

	DashControllerRuntimeLimits = message(
		"Not visible under controller-runtime: Owns and Watches with their writers, predicates, what has triggered a run, and fights. hark.Manager shows these.",
		"在 controller-runtime 下看不到 Owns、Watches 及其写入方、predicate、每次运行由什么触发，以及写入争抢；hark.Manager 能显示这些。")
	DashQueueLengthOnly = message(
		"{controllers}: the queue tells only its length. harkctrl.NewQueue would show which keys wait, and for how long.",
		"{controllers} 的队列只提供长度。使用 harkctrl.NewQueue 可以看到哪些 key 在排队、等了多久。")
	DashUnreconciled = message(
		"{controller}: {keys} {keys:object has|objects have} not run yet.",
		"{controller}：{keys} 个对象尚未运行。")
)

// The overview's table of informers.
var (
	HeadInformer    = message("INFORMER", "INFORMER")
	HeadObjects     = message("OBJECTS", "对象")
	HeadCached      = message("CACHED", "缓存")
	HeadEventRate   = message("EVENTS/S", "每秒事件")
	HeadLastContact = message("LAST CONTACT", "最近联系")
	HeadScope       = message("SCOPE", "范围")
)

// The overview's table of Leases that changed hands.
var (
	HeadLease = message("LEASE", "LEASE")
	HeadFrom  = message("FROM", "原持有者")
	HeadTo    = message("TO", "新持有者")
)

// The overview's tables of the namespaces and writers that cause the load. A
// writer is a field manager, as in metadata.managedFields.
var (
	DashLoadTitle = message(
		"Who causes the load? About the last minute counts, including reconciles that began earlier.",
		"负载来自哪里？按最近约一分钟统计，更早开始的调谐也计入。")
	DashOldBytes = message(
		"The cached bytes were counted {age} ago, because that takes long with so many objects.",
		"对象很多，统计很耗时，所以缓存大小是 {age} 前的数据。")
	DashSampled     = message("Changes are estimated from a sample.", "变化次数为抽样估算。")
	HeadNamespace   = message("NAMESPACE", "命名空间")
	HeadWorkerTime  = message("WORKER TIME", "WORKER 时间")
	HeadWriter      = message("WRITER", "写入方")
	HeadChanges     = message("CHANGES", "变化次数")
	DashOthers      = message("(others)", "（其他）")
	DashNoNamespace = message("(no namespace)", "（无命名空间）")
	DashNoWriter    = message("(unknown)", "（未知）")
)

// The overview's table of keys. Other tables use some of these too.
var (
	HeadKey   = message("KEY", "KEY")
	HeadState = message("STATE", "状态")
	HeadSince = message("FOR", "持续")
	HeadTries = message("TRIES", "尝试")
	HeadNext  = message("NEXT", "下次")
	HeadError = message("ERROR", "错误")
)

// With a KEY: when and where it runs next. The class is its priority in the
// queue, and the lane is the group of keys, such as a namespace, that takes
// turns with other groups. The Again messages are the value of HeadRunsAgain
// for a parked key.
var (
	HeadAhead        = message("AHEAD", "排在前面")
	HeadClass        = message("CLASS", "类别")
	HeadLane         = message("LANE", "通道")
	HeadExpectedWait = message("EXPECTED WAIT", "预计等待")
	HeadWaitsFor     = message("WAITS FOR", "等待")
	HeadHolder       = message("HELD BY", "持有者")
	HeadRunsAgain    = message("RUNS AGAIN", "再次运行")

	AgainIfChanged = message(
		"when its object or a related one changes; to run it by hand, start hark with --dash-actions, or set dash.Options.Actions",
		"对象或相关对象变化后；若要手动运行，请在启动 hark 时加上 --dash-actions，或设置 dash.Options.Actions")
	AgainByHand = message(
		"when its object or a related one changes, or by hand: {url}",
		"对象或相关对象变化后，或在此手动运行：{url}")
)

// With a KEY: the objects and lists that its reconcile read.
var (
	HeadReads       = message("READS", "读取")
	DashListIn      = message("list of {kind} in {namespace}", "{namespace} 中的 {kind} 列表")
	DashListOfAll   = message("list of {kind}", "{kind} 列表")
	DashReadMissing = message("{read} (not in the cache)", "{read}（不在缓存中）")
	DashReadEmpty   = message("{read} (empty)", "{read}（为空）")
	DashMoreReads   = message("… and {count} more", "……另有 {count} 项")
)

// With a KEY: the changes for which it has not run. Each Head message labels a
// row, and the Dash messages after it make up the value of that row.
var (
	HeadChanged      = message("CHANGED", "有变化")
	DashSinceLastRun = message("since its last run began", "发生在上次运行开始之后")
	HeadDropped      = message("DROPPED BY FILTER", "被过滤")

	DashDroppedChanges = message(
		"{count} {count:change|changes}, the last {age} ago",
		"{count} 次变更，最近一次在 {age} 前")
	HeadUnwatched = message("CHILD NOT WATCHED", "未监听的子对象")

	DashUnwatchedChild = message(
		"{child}, written {age} ago with labels that do not match {selectors}",
		"{child}，{age} 前写入时的标签不匹配 {selectors}")
	DashOr    = message("or", "或")
	HeadNoRun = message("NO RUN FOR", "未触发运行")
	HeadStale = message("CANNOT SEE CHANGES OF", "收不到变化")
)

// With a KEY: a pending deletion, frequent runs, and the stack of a reconcile.
var (
	HeadDeleting = message("BEING DELETED", "正在删除")

	DashFinalizers = message(
		"waits for {count} {count:finalizer|finalizers}: {finalizers}",
		"等待 {count} 个 finalizer：{finalizers}")
	DashNoFinalizer = message(
		"no entry in metadata.finalizers is known",
		"未发现 metadata.finalizers 中有条目")
	HeadRecentRuns = message("RUNS IN THE LAST MINUTE", "最近一分钟运行次数")
	HeadLoop       = message("LOOP", "循环")
	HeadStack      = message("STACK", "调用栈")
)

// With a KEY: the table of its last runs and their causes.
var (
	HeadTime         = message("TIME", "时间")
	HeadTry          = message("TRY", "次数")
	HeadResult       = message("RESULT", "结果")
	HeadWaited       = message("WAITED", "等待")
	HeadRan          = message("RAN", "耗时")
	HeadWhy          = message("WHY", "原因")
	DashOmittedRuns  = message("… {runs} more {runs:run|runs}", "……另有 {runs} 次运行")
	DashCauseWasRead = message("{change}, which it reads", "{change}（此 key 读取了它）")
	DashCauseUnknown = message("not known; before it:", "未知；运行之前：")
)

// Phrases for a wait, a state or a loop, which several parts of the output
// share.
var (
	DashAbout      = message("about {age}", "约 {age}")
	DashRetryLimit = message("retry limit", "重试限速")
	DashStale      = message("{state}, cache is stale", "{state}，缓存已过期")
	LoopRate       = message("{runs} {runs:run|runs} a minute", "每分钟运行 {runs} 次")
	LoopField      = message("{rate}; last change: {field}", "{rate}；最近的变化：{field}")
)
