package text

// This file holds the narration of "hark demo", mostly in the order in which
// package tour prints it. The demo has seven parts. Their titles contain their
// numbers, which must match the order in tour's playParts.

// The introduction, before the first part.
var (
	DemoIntro = message(
		"An API server runs in this process. From another terminal: kubectl --kubeconfig {path} get pods -w",
		"本进程内运行着一个 API server。可在另一个终端输入：kubectl --kubeconfig {path} get pods -w")
)

// Part 1: the life of a pod.
var (
	DemoPodTitle = message(
		"1/7 A pod is created, runs and is deleted. No polling: an informer reports each change (watch → cache → handler)",
		"1/7 一个 Pod 创建、运行、删除。不需要轮询，informer 会通知每次变化（Watch → 缓存 → 回调）")
	DemoPodDone = message(
		"Each line is one event of one watch; nothing was polled.",
		"每一行都是同一个 watch 上的一个事件，没有任何轮询。")
)

// Part 2: many changes cause few runs of a worker. {last} is the number of the
// change that the last run has read.
var (
	DemoBurstTitle = message(
		"2/7 A burst: {changes} changes to the one key {key} (the workqueue holds a key once, however often it is added)",
		"2/7 短时间内的大量变化：同一个 key {key} 连续修改 {changes} 次（同一个 key 在工作队列 workqueue 里只排一次）")
	DemoBurstDone = message(
		"{changes} changes in {duration}: {events} {events:event|events} arrived, the handler added the key {adds} {adds:time|times}, the worker ran {runs} {runs:time|times}. Its last run read change {last}.",
		"{duration} 内修改 {changes} 次：收到 {events} 个事件，回调入队 {adds} 次，worker 只运行了 {runs} 次；最后一次读到的是第 {last} 次修改。")
	DemoBurstWhy = message(
		"The informer's handler only adds the key to the workqueue. While the worker is busy, the key is queued once. The next run reads the newest state.",
		"informer 的回调只把 key 加入 workqueue。worker 正忙时，这个 key 在队列里只排一次。下一次运行读到的是最新状态。")
)

// Part 3: retries, with a line for each attempt. {try} is the number of the
// attempt, and {gap} is the time since the previous one ended.
var (
	DemoRetryTitle = message(
		"3/7 A key that fails is retried: {key} needs {missing}, which does not exist yet",
		"3/7 失败自动重试：{key} 需要 {missing}，而它还不存在")
	DemoFirstTryFailed = message("try {try} failed: {error}", "第 {try} 次失败：{error}")

	DemoRetryFailed = message(
		"try {try}, {gap} later, failed: {error}",
		"{gap} 之后第 {try} 次失败：{error}")
	DemoRetrySucceeded = message(
		"try {try}, {gap} later, succeeded; the backoff is reset",
		"{gap} 之后第 {try} 次成功，退避已重置")
)

// Part 4: a controller scales a Deployment.
var (
	DemoControllerTitle = message(
		"4/7 A controller: it wants {wanted} replicas of each Deployment in {namespace}, and {key} is created with {replicas}",
		"4/7 一个控制器：它要求 {namespace} 里每个 Deployment 都有 {wanted} 个副本，而 {key} 创建时只有 {replicas} 个")
	DemoControllerStarts = message("controller: started", "控制器：启动")

	DemoScaling = message(
		"controller: {key} has replicas={replicas}, wants {wanted}: calling the API",
		"控制器：{key} 现有 replicas={replicas}，期望 {wanted}：调用 API")
	DemoScalingFailed = message(
		"controller: {key} is retried: {error}",
		"控制器：{key} 稍后重试：{error}")
	DemoScaled = message(
		"controller: {key} has replicas={replicas}: nothing to do",
		"控制器：{key} 已有 replicas={replicas}：无需处理")
)

// Part 5: a new object overtakes a backlog. {work} is the duration of one
// reconcile, {waited} is how long the new object waited for its own, and
// {saved} is how long the objects that it overtook would have taken.
var (
	DemoBacklogTitle = message(
		"5/7 A new object overtakes a backlog: a controller starts with {objects} old objects, one worker, and {work} for each",
		"5/7 新对象不必等待积压：控制器启动时有 {objects} 个旧对象，只有一个 worker，每个要处理 {work}")
	DemoBacklogDone = message(
		"{key} ran after {waited}, ahead of {overtaken} old {overtaken:object|objects}.",
		"{key} 等待 {waited} 就得到处理，排在 {overtaken} 个旧对象之前。")
	DemoBacklogWhy = message(
		"Changes go before unchanged objects. In a first-in, first-out queue it would have waited {saved} longer.",
		"有变化的对象优先处理。如果队列是先进先出的，它还要再等 {saved}。")
)

// Part 6: the same controller on both informers. Here and in part 7, {side} is
// the name of the informer, "client-go" or "Hark". {clientgo} and {hark} are
// the numbers of pods that the controller has created on each.
var (
	DemoLateWatchTitle = message(
		"6/7 A late watch: the same controller runs on client-go's informer, and then on Hark's",
		"6/7 watch 延迟：同一个控制器，先用 client-go 的 informer 运行，再换成 Hark 的")
	DemoLateWatchSetup = message(
		"It wants {wanted} pods, and creates those that its cache lacks. The demo holds back the watch and reconciles twice, as a requeue would.",
		"控制器期望有 {wanted} 个 Pod，缓存里缺几个就创建几个。演示会暂缓发送 watch 事件，并连续调谐两次，模拟 key 重新入队。")
	DemoLateWatchReconcile = message(
		"{side}: reconcile {number} sees {seen} {seen:pod|pods} and creates {created}",
		"{side}：第 {number} 次调谐看到 {seen} 个 Pod，创建了 {created} 个")
	DemoLateWatchDone = message(
		"Pods on the API server: {clientgo} with client-go, {hark} with Hark.",
		"API server 上实际的 Pod 数：client-go {clientgo} 个，Hark {hark} 个。")
	DemoLateWatchWhy = message(
		"client-go's cache waits for the watch, so the controller created {extra} too many; avoiding that takes extra code. With the option ReadYourWrites, Hark's cache showed the controller's own writes at once.",
		"client-go 的缓存要等 watch 事件到了才更新，所以控制器多建了 {extra} 个，要避免就得另写代码。Hark 启用了 ReadYourWrites，控制器立刻就能从缓存读到自己的写入。")
)

// Part 7: the heaps of both informers.
var (
	DemoMemoryTitle = message(
		"7/7 Memory: both informers cache the same {pods} pods",
		"7/7 内存：两个 informer 缓存同样的 {pods} 个 Pod")
	DemoMemorySetup = message(
		"The pods are generated for {workloads} different workloads. Both informers strip managedFields.",
		"这些 Pod 由程序生成，分属 {workloads} 个不同的工作负载。两边都去掉了 managedFields。")
	DemoMemoryHeap = message(
		"{side}: {pods} pods take {heap} MiB of heap",
		"{side}：{pods} 个 Pod 占用 {heap} MiB 堆内存")
	DemoMemoryWhy = message(
		"Hark needs {percent}% of client-go's heap, because it keeps objects encoded. The price is the CPU to decode them when they are read, and objects that are in use take their full size.",
		"Hark 保存的是编码后的对象，所以堆内存只有 client-go 的 {percent}%。代价是读取时要花 CPU 解码，而且正在使用的对象省不了内存。")
)

// DemoNoAdvantage replaces the conclusion of part 6 or 7 if the measured
// numbers do not support it.
var DemoNoAdvantage = message(
	"This run shows no advantage for Hark.",
	"本次运行没有测出 Hark 的优势。")

// After the last part, the demo invites the user to make changes.
var (
	DemoYourTurn = message("The demo is complete. Try it yourself:", "演示完毕。自己试试：")

	DemoStillWatching = message(
		"Changes of pods and Deployments in the namespace {namespace} appear here. The controller keeps running.",
		"命名空间 {namespace} 中 Pod 和 Deployment 的变化会显示在这里。控制器继续运行。")
	DemoFailingKeys = message(
		"Two keys fail on purpose. The dashboard shows why: {url}",
		"有两个 key 会一直失败，这是演示的一部分。原因见仪表盘：{url}")
	DemoLessons = message(
		"Lessons and exercises on the informer and the workqueue: lessons/README.md in the repository",
		"Informer 与 Workqueue 的课程和练习：见仓库中的 lessons/README.zh.md")
	DemoGoesOn = message("Ctrl+C to quit", "Ctrl+C 退出")

	DemoGoesOnFor = message(
		"It continues for another {left} (--for {limit}). Ctrl+C to quit",
		"还会继续 {left}（--for {limit}）。Ctrl+C 退出")
)

// The last line, if --for ends the demo after or during its parts, or if a step
// times out.
var (
	DemoTimeUp = message("Time is up (--for). The demo has ended.", "时间到（--for），演示结束。")

	DemoCutShort = message(
		"Time is up; the whole demo takes about {seconds} s.",
		"时间到；完整演示大约需要 {seconds} 秒。")
	DemoStuck = message(
		"part {part} of the demo made no progress within {timeout}: {reason}",
		"演示的第 {part} 部分在 {timeout} 内没有进展：{reason}")
)

// The errors of the two keys that fail on purpose. They appear only on the
// dashboard.
var (
	DemoMissingConfigMap = message(
		"{key} needs the ConfigMap {name}, which does not exist",
		"{key} 依赖的 ConfigMap {name} 不存在")
	DemoNotANumber = message(
		"data.{field}: {value} is not a number",
		"data.{field}：{value} 不是数字")
)
