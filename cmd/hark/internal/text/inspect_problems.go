package text

// This file holds the list of problems near the top of "hark inspect", which
// prints the dashboard of a running program. An Attention message is the
// headline of something that is wrong, and a Notice message is the headline of
// something that may be normal.
//
// The placeholders are filled from the fields of dashapi.Attention, which says
// what each means. In particular, {keys} usually counts keys, that is, objects
// to reconcile, but for some problems it counts events or controllers.

// If nothing is wrong, these lines say so, and what was checked.
var (
	DashNoProblems = message("Nothing needs attention.", "没有需要关注的问题。")

	DashCheckedWatches = message(
		"Checked: no watch reports a lasting failure.",
		"已检查：没有 watch 报告持续失败。")
	DashCheckedRuns = message(
		"No reconcile is failing or stuck, and no queue has a backlog.",
		"没有失败或卡住的调谐，队列也没有积压。")
	DashNoControllers = message(
		"No controller is shown, so no reconcile was checked.",
		"这里没有显示控制器，因此未检查调谐。")
	DashListing = message(
		"The informers are listing their objects.",
		"Informer 正在列出对象。")
)

// With leader election, a dashboard knows only the work of its own process.
var (
	DashStandsBy = message("This process is standing by.", "本进程正在待命。")

	DashNoProblemsHere = message(
		"The keys of this process have no problems.",
		"本进程负责的 key 没有问题。")
	DashOthersWork = message(
		"Working elsewhere: {others}. Their runs and failures are not shown here.",
		"{others} 正在工作，其运行和失败情况不在此显示。")
)

// Reconciles fail, hang or do not settle.
var (
	AttentionParked = message(
		"{keys} {keys:key is|keys are} parked, not retried any more",
		"{keys} 个 key 已搁置，不再重试")
	AttentionAbandoned = message(
		"{keys} {keys:key is|keys are} given up, and will not run again",
		"{keys} 个 key 已放弃，不会再运行")
	AttentionRetrying = message(
		"{keys} {keys:key is|keys are} failing and will be retried",
		"{keys} 个 key 失败，正在重试")
	AttentionUnfinished = message(
		"{keys} {keys:key has|keys have} failed, and this process does not retry {keys:it|them}",
		"{keys} 个 key 失败，本进程不再重试")
	AttentionFilterFailed = message(
		"--when has failed for {keys} {keys:key|keys}",
		"--when 对 {keys} 个 key 求值失败")
	AttentionPanic = message("{keys} {keys:key|keys} panicked", "{keys} 个 key 运行时 panic")

	AttentionStuck = message(
		"{key} is stuck: its reconcile does not return",
		"{key} 卡住了：调谐一直没有返回")
	AttentionLoop = message(
		"{key} runs in a loop of its own writes and is slowed down",
		"{key} 因自己的写入而循环运行，已被限速")
	AttentionFight = message(
		"{key} and another writer keep undoing each other in {object}",
		"{key} 与另一个写入方反复覆盖对方对 {object} 的修改")
)

// A controller or an event handler does not keep up.
var (
	AttentionBehind = message(
		"{controllers} is falling behind, {keys} {keys:key waits|keys wait}",
		"{controllers} 处理跟不上，{keys} 个 key 在等待")
	AttentionOverrun = message(
		"{controllers} is slow, {keys} {keys:event waits|events wait}",
		"{controllers} 处理太慢，{keys} 个事件在等待")
	AttentionAllStuck = message(
		"{controllers}: all workers are stuck, and none has finished",
		"{controllers}：所有 worker 都卡住了，没有完成任何调谐")
)

// An informer fails, or keys wait for the cluster.
var (
	AttentionInformer = message(
		"{informer}: {state}; used by {controllers}",
		"{informer}：{state}；使用者 {controllers}")
	AttentionStale = message(
		"{informer}: {state}; {keys} {keys:key waits|keys wait} in {controllers}",
		"{informer}：{state}；{controllers} 有 {keys} 个 key 在等待")
	AttentionWaiting = message(
		"{controllers}: {keys} {keys:key waits|keys wait} for a cache or the API server",
		"{controllers}：{keys} 个 key 在等待缓存或 API server")
)

// The leader election fails.
var (
	AttentionNoLeader = message(
		"{controllers}: no leader is known for the Lease {leases}",
		"{controllers}：未发现 Lease {leases} 的 leader")
	AttentionLeaseUnusable = message(
		"{controllers}: this process could not take over the Lease {leases}",
		"{controllers}：本进程无法接管 Lease {leases}")
)

// A controller is not running, or is not fully shown.
var (
	NoticeStopped = message("{controllers} has stopped", "{controllers} 已停止")

	NoticeStopping = message("{controllers} is stopping", "{controllers} 正在停止")
	NoticeDryRun   = message(
		"{controllers}: this is a dry run, so the program is not run",
		"{controllers}：当前是试运行，不会真正运行程序")

	NoticeStarting = message(
		"{controllers} has not started: it waits for its caches to sync",
		"{controllers} 尚未启动，正在等待首次列出对象")
	NoticeNotElected = message(
		"{controllers} has not started: this replica is not the leader; kubectl get lease shows whether there is one",
		"{controllers} 尚未启动：本副本不是 leader，可以用 kubectl get lease 查看当前有没有 leader")
	NoticeTakingOver = message(
		"{controllers}: the Lease {leases} is changing hands",
		"{controllers}：Lease {leases} 正在交接")
	NoticeUnobserved = message(
		"the objects of {keys} {keys:controller|controllers} are not shown: see harkctrl.Wrap",
		"有 {keys} 个控制器的对象未显示，参见 harkctrl.Wrap")
)

// A controller is busy.
var (
	NoticeAllBusy = message(
		"{controllers}: all workers are busy, and none has finished",
		"{controllers}：所有 worker 都在忙，没有完成任何调谐")
	NoticeCatchingUp = message(
		"{controllers} is catching up: {keys} {keys:key waits|keys wait}, about {left} left",
		"{controllers} 正在消化积压：{keys} 个 key 在等待，预计还需 {left}")
	NoticeBacklog = message(
		"{controllers} has a backlog of {keys} {keys:key|keys}",
		"{controllers} 积压了 {keys} 个 key")
)

// Keys run long or often, or read objects that are missing.
var (
	NoticeSlow = message("the reconcile of {key} is still running", "{key} 的调谐仍在运行")

	NoticeLooping = message(
		"{key} keeps triggering itself by its own writes",
		"{key} 不断被自己的写入再次触发")
	NoticeChanging = message(
		"{key} changes during each reconcile, and runs again",
		"{key} 每次调谐期间都有变化，随后再次运行")
	NoticeFrequent = message(
		"{key} was reconciled {runs} times in the last minute",
		"{key} 在最近一分钟调谐了 {runs} 次")
	NoticeOldKeys = message(
		"{controllers}: the states of its keys are not current, because reading them takes long",
		"{controllers}：读取各个键的状态很耗时，所以显示的不是最新状态")
	NoticeMissingObjects = message(
		"{controllers}: {keys} keys tried to read an object that is not in the cache, such as {object}",
		"{controllers}：{keys} 个 key 读取的对象不在缓存中，例如 {object}")
)

// If only one key is affected, these replace the headlines that count keys.
var (
	OneKeyParked    = message("{key} is parked, not retried any more", "{key} 已搁置，不再重试")
	OneKeyAbandoned = message(
		"{key} is given up, and will not run again",
		"{key} 已放弃，不会再运行")
	OneKeyRetrying = message("{key} is failing and will be retried", "{key} 失败，正在重试")
	OneKeyPanics   = message("{key} panics when it runs", "{key} 运行时 panic")

	OneKeyFilterFailed = message("--when has failed for {key}", "--when 对 {key} 求值失败")
	OneKeyUnfinished   = message(
		"{key} has failed, and this process does not retry it",
		"{key} 失败，本进程不再重试")
	OneKeyMissesObject = message(
		"{key} tried to read {object}, which is not in the cache",
		"{key} 读取的 {object} 不在缓存中")
)

// Additions to a headline, and details that follow it.
var (
	AttentionMoreKeys = message(
		"{problem} (and {keys} more {keys:key|keys})",
		"{problem}（另有 {keys} 个 key）")
	AttentionOtherErrors = message(
		"{problem} (and {keys} more {keys:key|keys} with other errors)",
		"{problem}（另有 {keys} 个 key 因其他错误失败）")
	DashAndNoLeader = message(
		"{problem}; no leader is known for the Lease {leases}",
		"{problem}；未发现 Lease {leases} 的 leader")
	DashMoreInformers = message("{informer} and {count} more", "{informer} 及另外 {count} 个")

	DashClusters          = message("{count} clusters", "{count} 个集群")
	DashInformerOfCluster = message("cluster {host}, {informer}", "集群 {host} 的 {informer}")
	DashFailsInClusters   = message("fails in {failing}/{all} clusters", "{failing}/{all} 个集群出错")

	DashQueueRates = message(
		"{come} keys/s are added and {done} keys/s are finished",
		"每秒新增 {come} 个 key，处理完 {done} 个")
	DashUnobservedRuns = message(
		"{name}: {failures} of {runs} reconciles failed",
		"{name}：调谐 {runs} 次，失败 {failures} 次")
)
