package text

// Texts of hark run.
var (
	RunShort = message("Run a program for each object that changes", "为每个变化的对象运行程序")
	RunLong  = message(`Run a program for each object that changes. Runs for one object never overlap; runs for
different objects do. Changes that arrive together cause one run. A failed run is tried
again after growing pauses. With --max-tries, an object that keeps failing is parked: it
runs again when it changes. Changes run before existing objects and resyncs, and
namespaces share the workers equally.

The program gets the newest state as JSON on stdin ({schema, key, type, object, last,
causes, merged, attempt, deadline}). The main fields are also in HARK_KEY, HARK_TYPE,
HARK_KIND, HARK_NAMESPACE, HARK_NAME, HARK_CAUSE, HARK_ATTEMPT and so on. {namespace},
{name} and {kind} in ARGS are replaced. No shell is involved. The input always has what the
previous run for the object wrote: hark checks its cache with the server.

Exit codes of the program: 0 done; 75 try again later; 100 park the object; any other
failed, try again. For more, it writes an answer to the path in HARK_RESULT:
{"requeueAfter":"30s"}, {"park":"reason"}, {"retry":true} or {"error":"reason"}.
A failure can name the time of its retry: {"error":"reason","retryAfter":"30s"}.
Its stdout and stderr are passed on, and are never taken for an answer.

With --stream, one program per worker is kept running. It reads one request per line, and
writes an answer for each to HARK_RESULT. The answer repeats the id of the request:
{"id":"…"} means done, and {"id":"…","error":"reason"} failed.

hark misses a deletion that happens while no process works. With --finalizer, the object
stays until the program has handled its DELETED. Leaving the selectors is no deletion.

When a run ends, hark also ends the processes that the run has started. After the first
Ctrl+C, and at the end of --once, it prints a summary. The exit code is 0 if all objects
are done, otherwise 1.`,
		`为每个变化的对象运行程序。同一对象一次只运行一个，不同对象并行；同时到来的变化
合并为一次运行。失败后按逐渐变长的间隔重试。加 --max-tries 时，一直失败的对象会被
搁置，直到它再次变化。新的变化先于已有对象和 resync 运行；各命名空间平分 worker。

程序从 stdin 得到 JSON 格式的最新状态（{schema, key, type, object, last, causes,
merged, attempt, deadline}），主要字段也在环境变量 HARK_KEY、HARK_TYPE、HARK_KIND、
HARK_NAMESPACE、HARK_NAME、HARK_CAUSE、HARK_ATTEMPT 等中。ARGS 里的 {namespace}、
{name}、{kind} 会被替换。全程不经过 shell。输入一定包含该对象上一次运行写入的内容：
hark 会先向服务器核对缓存。

程序的退出码：0 完成；75 稍后再试；100 搁置；其他表示失败，会重试。
程序还可以把应答写入 HARK_RESULT 所指的路径：{"requeueAfter":"30s"}、{"park":"原因"}、
{"retry":true} 或 {"error":"出错原因"}。失败时可以指定多久后重试：
{"error":"出错原因","retryAfter":"30s"}。stdout 和 stderr 原样转出，不会被当作应答。

加 --stream 时，每个 worker 保持一个常驻程序：它每行读入一个请求，再把应答写入
HARK_RESULT。应答须带上请求的 id：{"id":"…"} 表示完成，{"id":"…","error":"出错原因"}
表示失败。

没有进程在工作时发生的删除会被漏掉。加 --finalizer 后，对象会保留到程序处理完它的
DELETED 为止。对象不再匹配选择器不算删除。

运行结束时，它启动的进程也会一并结束。第一次按 Ctrl+C 后，或 --once 完成时，输出汇总；
全部对象都已完成则退出码为 0，否则为 1。`)
	RunExamples = message(`# Print what would run, and why
{command} run deployments -A --dry-run -- ./check.sh
# Handle each ConfigMap with this label, then end
{command} run configmaps -l app=web --once -- ./sync.sh {namespace} {name}
# Only when the pod template changes; park after five failures
{command} run deploy --when 'old != null && object != null && object.spec.template != old.spec.template' --max-tries 5 -- ./notify.py
# Keep one Python program per worker running
{command} run pods,nodes --stream --workers 4 -- python3 watcher.py`,
		`# 显示会运行什么、为什么
{command} run deployments -A --dry-run -- ./check.sh
# 处理带有此标签的每个 ConfigMap，完成后结束
{command} run configmaps -l app=web --once -- ./sync.sh {namespace} {name}
# 仅在 Pod 模板变化时运行；失败五次后搁置
{command} run deploy --when 'old != null && object != null && object.spec.template != old.spec.template' --max-tries 5 -- ./notify.py
# 每个 worker 保持一个常驻的 Python 程序
{command} run pods,nodes --stream --workers 4 -- python3 watcher.py`)

	RunningNamespace = message(
		"Running {command} for changes of {kinds} in namespace={namespace}, Ctrl+C to end",
		"namespace={namespace} 的 {kinds} 每次变化都运行 {command}，Ctrl+C 结束")
	RunningAll = message(
		"Running {command} for changes of {kinds} in all namespaces, Ctrl+C to end",
		"所有命名空间的 {kinds} 每次变化都运行 {command}，Ctrl+C 结束")
	RunningSelected = message(
		"Running {command} for changes of {kinds} in the namespaces with {selector}, Ctrl+C to end",
		"匹配 {selector} 的命名空间中的 {kinds} 每次变化都运行 {command}，Ctrl+C 结束")
	RunningCluster = message(
		"Running {command} for changes of {kinds}, Ctrl+C to end",
		"{kinds} 每次变化都运行 {command}，Ctrl+C 结束")

	RunEnding = message(
		"Ending: current runs and waiting deletions may take up to {grace}; Ctrl+C again kills them",
		"正在结束：进行中的运行和待处理的删除最多再持续 {grace}；再按 Ctrl+C 立即终止它们")
	RunTimeUp = message(
		"Time is up: current runs and waiting deletions may take up to {grace}",
		"时间已到：进行中的运行和待处理的删除最多再持续 {grace}")

	// {run} is an object, the type of its change and, from the second on, RunTry.
	RunTry      = message(", try {attempt}", "，第 {attempt} 次")
	RunDone     = message("{run}: done in {took}", "{run}：已完成，用时 {took}")
	RunRequeued = message(
		"{run}: done in {took}, runs again in {pause}",
		"{run}：已完成，用时 {took}，{pause} 后再次运行")
	RunFailed = message(
		"{run}: failed after {took}, next try in {pause}: {reason}",
		"{run}：运行 {took} 后失败，{pause} 后重试：{reason}")
	RunAgain = message(
		"{run}: the program asked for a retry, in {pause}",
		"{run}：程序要求稍后再试，{pause} 后重试")
	RunParked = message(
		"{run}: parked until the object changes: {reason}",
		"{run}：已搁置，对象变化后再运行：{reason}")
	RunBroken = message(
		"{run}: interrupted after {took}, because hark is ending",
		"{run}：hark 即将结束，运行 {took} 后被中断")
	RunSuspended = message(
		"{run}: ended after {took}, because another process may take over",
		"{run}：运行 {took} 后被结束，因为其他进程可能接替")
	WouldRun = message(
		"{key}: would run {command} because of {causes}",
		"{key}：将会运行 {command}，原因：{causes}")

	HotLoop = message(
		"HOT LOOP: {key} has run {runs} {runs:time|times} in a row for its own changes, and now rests {pause} between runs",
		"热循环：{key} 已因自己的写入连续运行 {runs} 次，现在每次运行之间等待 {pause}")
	LoopByChange = message("the last cause is {change}", "最近一次的起因是 {change}")
	Fight        = message(
		"FIGHT: {key} has made the same change {repeats} times, because another writer keeps undoing it: {change}",
		"字段争抢：{key} 已把同一处修改重复了 {repeats} 次，另一个写入方一直在把它改回去：{change}")
	FightWriter = message("the other writer is {writer}", "另一个写入方是 {writer}")
	TryFight    = message(
		"let only one of them manage these fields",
		"这些字段只交给其中一方管理")
	AllBusy = message(
		"all workers are busy, and none has finished for {took}: {keys}",
		"所有 worker 都在忙，已有 {took} 没有任何运行结束：{keys}")
	RunStuck = message(
		"{key}: still running after {took}; it keeps its worker",
		"{key}：已运行 {took}，仍未结束，一直占用着 worker")
	TryRunTimeout = message(
		"--timeout ends runs that take too long",
		"用 --timeout 结束耗时过长的运行")
	TryHotLoop = message(
		"compare before you write, and write only what differs",
		"先比较，只写入不同的部分")
	WhenFailed = message(
		"{key}: --when failed, so the change is skipped: {reason}",
		"{key}：--when 出错，已跳过这次变化：{reason}")
	WhenSkipped = message(
		"--when failed for {number} {number:change|changes}",
		"有 {number} 个变化因 --when 求值失败而被跳过")
	TryWhen = message(
		"object != null && has(object.spec.x), or object.?spec.?x.orValue(0); object is null after a deletion, old before a creation",
		"object != null && has(object.spec.x)，或 object.?spec.?x.orValue(0)；删除后 object 为 null，新建时 old 为 null")
	WaitingForTraces = message(
		"waiting for the collector to take the last traces",
		"等待 collector 接收最后的 trace")
	WaitingForProgram = message(
		"waiting for {command} to end: its stdin is closed",
		"已关闭 {command} 的 stdin，等待它退出")
	WaitingForCheck = message(
		"waiting for the server to confirm that the input of a run is up to date",
		"等待 API server 响应：核对输入之后才会开始运行")
	WaitingForPatch = message(
		"waiting for the server to patch a finalizer; an admission webhook may be slow",
		"等待 API server 修改 finalizer；可能是准入 webhook 响应慢")
	TracesFailed = message("traces cannot be sent: {reason}", "无法发送 trace：{reason}")
	StateFailed  = message(
		"the state could not be saved, retrying: {reason}",
		"无法保存状态，会继续尝试：{reason}")

	RunSummary = message(
		"{objects} {objects:object|objects}: {counts} ({runs} {runs:run|runs})",
		"{objects} 个对象：{counts}（共运行 {runs} 次）")
	CountDone    = message("{number} done", "完成 {number}")
	CountParked  = message("{number} parked", "搁置 {number}")
	CountFailing = message("{number} waiting for a retry", "待重试 {number}")
	CountBroken  = message("{number} interrupted", "中断 {number}")
	CountNotRun  = message("{number} not run", "未运行 {number}")
	DrySummary   = message(
		"dry run: the program would run for {objects} {objects:object|objects}, nothing was run",
		"试运行：程序会处理 {objects} 个对象，实际没有运行")
	SummaryParked = message(
		"parked: {key}, after {tries} {tries:try|tries}: {reason}",
		"搁置：{key}，尝试 {tries} 次：{reason}")
	SummaryFailing = message(
		"failing: {key}, after {tries} {tries:try|tries}: {reason}",
		"未成功：{key}，尝试 {tries} 次：{reason}")
	SummaryCleanup = message(
		"not run: {key}: the cleanup has not finished, so the finalizer stays",
		"未运行：{key}：清理尚未完成，finalizer 仍然保留")
	SummaryMore = message("  and {number} more", "  还有 {number} 个")

	NotAllDone = message(
		"{left} of {objects} {objects:object|objects} {left:is|are} not done",
		"{objects} 个对象中有 {left} 个没有完成")
	ChangesLeft = message(
		"Not run, and the next process may not see the change: {keys} ({number} in all)",
		"以下对象的变化没有处理，下一个进程可能看不到：{keys}（共 {number} 个）")
	NoWorker = message(
		"no leader was ever seen for the Lease {lease}",
		"没有发现任何进程持有 Lease {lease} 并工作")
	TryLease = message(
		"see the lines about the Lease above; hark needs get, create and update on leases",
		"查看上面关于 Lease 的输出；hark 需要 leases 的 get、create 和 update 权限")
	HandOverFailed = message(
		"some changes were not handled before this process gave up its Lease",
		"交接之前有些变化没有处理")
	TryLongerGrace = message(
		"fix failing runs, or give a longer --grace; only a finalizer guarantees cleanup",
		"修好失败的运行，或加大 --grace；只有 finalizer 能保证完成清理")
	RunIncomplete = message(
		"hark ended before it had listed all objects: some were not run",
		"hark 还没有列出全部对象就结束了：有些对象没有运行")
	NamespacesUnlisted = message(
		"the objects of {number} {number:namespace|namespaces} were not run, because a type could not be listed there: {namespaces}",
		"有 {number} 个命名空间的对象没有运行，因为其中有类型未能列出：{namespaces}")
	TryNamespaceRights = message(
		"see the lines about these namespaces above; hark needs list and watch in each",
		"查看上面关于这些命名空间的输出；hark 在每个命名空间都需要 list 和 watch 权限")
	TryMoreGrace = message(
		"run it again, and give a longer --grace",
		"重新运行，并加大 --grace")
	TryMoreTime = message(
		"let it run longer, or give it more --workers",
		"让它运行更久，或加大 --workers")
	TryMend        = message("fix the program, then run it again", "修好程序，再重新运行")
	TryRetryParked = message(
		"fix the program, then run it again with --retry-parked",
		"修好程序，再加上 --retry-parked 重新运行")

	NoneSelected = message(
		"no {kind} matches {selector}: the selector is for all types",
		"没有符合 {selector} 的 {kind}：选择器对所有类型都有效")
	TryOneType = message(
		"give each type its own selector: TYPE:l=SELECTOR",
		"给每种类型单独指定选择器：TYPE:l=SELECTOR")

	StateInUse = message(
		"--state {file} is in use by process {process}",
		"--state {file} 正被进程 {process} 使用")
	TryOwnState   = message("a file of its own for each hark run", "每个 hark run 各用一个文件")
	StateOfOthers = message(
		"--state {file} belongs to a command for other objects: {what} {kept}, not {asked}",
		"--state {file} 属于处理其他对象的命令：{what} 是 {kept}，不是 {asked}")
	TryOtherState = message(
		"another file, or rm {file} to forget what is parked",
		"换一个文件；或 rm {file}，清除搁置记录")

	NoProgram = message(
		"a program to run is missing: it comes after --",
		"缺少要运行的程序：写在 -- 之后")
	PathIsList = message(
		"the kubeconfig {file} cannot be passed to programs: KUBECONFIG would read it as several paths",
		"无法把 kubeconfig {file} 传给程序：KUBECONFIG 会把它当作多个路径")
	TryOtherTempDir = message(
		"TMPDIR=DIR {command}, where DIR has no {separator}",
		"TMPDIR=DIR {command}，DIR 中不能含有 {separator}")
	KubeconfigFailed = message(
		"the program's kubeconfig cannot be renewed: {reason}",
		"无法更新程序使用的 kubeconfig：{reason}")
	StreamPlaceholders = message(
		"--stream starts the program before there is an object: its arguments can have no placeholders",
		"--stream 启动程序时还没有对象：参数里不能有占位符")
	TryStateFile = message("ls -l {file}, or another file", "ls -l {file}，或换一个文件")

	LeaseByArguments = message(
		"warning: the name of the Lease depends on the arguments of {command}. If a rollout changes them, old and new processes both work. --leader-elect-resource-name prevents that",
		"警告：Lease 的名字取决于 {command} 的参数。滚动更新时如果改了参数，新旧进程会同时工作。用 --leader-elect-resource-name 指定名字即可避免")
	LeaseOfOtherCommand = message(
		"warning: {holder} holds the Lease {lease} with another command line. That is normal in a rollout. If it is another job, give each job its own --leader-elect-resource-name",
		"警告：持有 Lease {lease} 的 {holder} 使用了不同的命令行。滚动更新期间这是正常的；如果它是另一个任务，请用 --leader-elect-resource-name 为每个任务单独命名")

	WaitingForRelease = message(
		"Lease {lease}: waiting for the server to release it",
		"Lease {lease}：等待 API server 确认释放")
	LeaseWorking = message(
		"Lease {lease}: held by this process since {since}, as {identity}",
		"Lease {lease}：自 {since} 起由本进程持有，标识为 {identity}")
	LeaseStandby = message(
		"Lease {lease}: held by {holder} since {since}, standing by",
		"Lease {lease}：自 {since} 起由 {holder} 持有，本进程待命")
	LeaseUnused = message(
		"Lease {lease}: this process runs nothing: {reason}",
		"Lease {lease}：本进程没有工作：{reason}")
	LeaseFailing = message(
		"Lease {lease}: this process may have to stop: {reason}",
		"Lease {lease}：本进程可能要停止工作：{reason}")
	LeaseMoved = message(
		"Lease {lease}: went from {from} to {to} at {time}, because {why}",
		"Lease {lease}：于 {time} 从 {from} 转到 {to}，因为{why}")
	LeaseReleased = message(
		"Lease {lease}: released, another process may work",
		"Lease {lease}：已释放，其他进程可以接替")
	SeveralLeases = message("{lease} and {more} more", "{lease} 及另外 {more} 个")
	ShardsWorking = message(
		"Lease {lease}: this process works on {count} of {all} shards, as {identity}",
		"Lease {lease}：本进程处理 {all} 个分片中的 {count} 个，标识为 {identity}")
	ShardsFailing = message(
		"Lease {lease}: {reason}; this process works on {count} of {all} shards",
		"Lease {lease}：{reason}；本进程处理 {all} 个分片中的 {count} 个")

	NotElectedOnce = message(
		"--once cannot be used with --leader-elect, whose processes do not end by themselves: leave out one of them",
		"--once 用于单个进程，--leader-elect 用于多个持续运行的进程：请去掉其中一个")
	NotElectedState = message(
		"--state cannot be used with --leader-elect, because the next leader does not have the file: leave out --state. The next leader tries parked objects once more",
		"--state 不能与 --leader-elect 合用，因为接替的进程没有这个文件：请去掉 --state；接替的进程会再次运行已搁置的对象")
	NotElectedDryRun = message(
		"--dry-run runs nothing, and with --leader-elect it would keep others from working: leave out --leader-elect",
		"--dry-run 不运行任何程序，加上 --leader-elect 还会妨碍其他进程工作：请去掉 --leader-elect")
	DivideNeedsShards = message(
		"--divide-cache needs --shards 2 or more",
		"--divide-cache 需要与 --shards 一起使用，且分片数至少为 2")
	OnlyElected = message(
		"--{flag} needs --leader-elect",
		"--{flag} 需要与 --leader-elect 一起使用")

	BadHealth = message("--health cannot be served: {reason}", "无法提供 --health：{reason}")
	TryHealth = message(
		"--health :8080, or another free port",
		"--health :8080，或换一个空闲端口")
	NoAnswerYet    = message("the API server has not answered yet", "API server 尚未响应")
	ListingObjects = message("not all objects are listed yet", "尚未列出全部对象")
)

// Messages of --related.
var (
	BadRelated = message(
		"--{flag} must be owned=TYPE, referenced=TYPE, namespace=TYPE or all=TYPE, not {value}",
		"--{flag} 应写成 owned=TYPE、referenced=TYPE、namespace=TYPE 或 all=TYPE，而不是 {value}")
	RelatedNeedsAdd = message(
		"--related needs add in --on, because a change of a related object runs only the objects that would also run at startup",
		"使用 --related 时 --on 必须包含 add：关联对象变化后，只处理启动时会处理的对象")
	ReferencedNeedsUpdates = message(
		"--{flag} referenced= must run every update, because it may add a reference: put update into --on, and do not use old in --when",
		"任何一次更新都可能新增引用，所以 --{flag} referenced= 不能跳过更新：请在 --on 中加上 update，并且不要在 --when 中使用 old")
	OptionalNeedsGroup = message(
		"--related-optional needs the plural and the group of a type, such as podmonitors.monitoring.coreos.com, not {type}",
		"--related-optional 需要资源类型的复数名和 API 组，如 podmonitors.monitoring.coreos.com，而不是 {type}")
	RelatedScope = message(
		"--related {relation} cannot join {kind} and {other}: a type is cluster-scoped",
		"--related {relation} 无法关联 {kind} 和 {other}：其中有不属于命名空间的类型")
)

// Messages of --finalizer.
var (
	BadFinalizer       = message(`--finalizer must be a name such as example.com/cleanup, not "{value}"`, `--finalizer 应是 example.com/cleanup 这样的名字，而不是 "{value}"`)
	BadFormerFinalizer = message(`--former-finalizer "{value}" needs --finalizer, and must be a valid name`, `--former-finalizer "{value}" 必须与 --finalizer 一起使用，并且是合法的名字`)
	LookupFailed       = message(
		"cannot tell whether a failed object was deleted, so it counts as parked: {reason}",
		"无法确认失败的对象是否已删除，按已搁置统计：{reason}")
	CheckFailed = message(
		"runs wait, because a request to the server keeps failing; this does not count as a failed try: {reason}",
		"对 API server 的请求持续失败，相关运行暂缓，不计入尝试次数：{reason}")
	CacheStale = message(
		"{kind}: the cache is stale, because the watch keeps failing; runs that need it wait until the watch is back",
		"{kind}：监听持续失败，缓存已过期；依赖它的运行暂缓，监听恢复后继续")
	CacheStaleAllowed = message(
		"{kind}: the cache is stale, because the watch keeps failing; runs get old objects, as --allow-stale says",
		"{kind}：监听持续失败，缓存已过期；已指定 --allow-stale，运行将使用旧数据")
	FinalizerFailed = message(
		"a request for --finalizer failed, retrying: {reason}",
		"--finalizer 的请求失败，稍后重试：{reason}")
	FinalizersLeft = message(
		"warning: the namespace {namespace} is no longer watched, and its objects keep the finalizer: {names} ({number} in all). Their deletion waits until it is watched again",
		"警告：已停止监听命名空间 {namespace}，其中的对象仍带有 finalizer：{names}（共 {number} 个）。重新监听之前，它们的删除会一直等待")
	FinalizerForbidden = message(
		"--finalizer needs the permission to {right}; nothing was changed",
		"--finalizer 缺少权限：{right}；尚未修改任何对象")
)
