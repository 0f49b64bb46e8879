package text

// This file holds the narration of "hark demo", in the order in which package
// tour prints it.

// The introduction, before the first part.
var (
	DemoIntro = message(
		"An API server runs in this process. From another terminal: kubectl --kubeconfig {path} get pods -w",
		"本进程内运行着一个 API server。可在另一个终端输入：kubectl --kubeconfig {path} get pods -w")
)

// Part 1: the life of a pod.
var (
	DemoPodTitle = message(
		"1/5 A pod is created, runs and is deleted. No polling: an informer reports each change (watch → cache → handler)",
		"1/5 一个 Pod 创建、运行、删除。不需要轮询，informer 会通知每次变化（Watch → 缓存 → 回调）")
	DemoPodDone = message(
		"Each line is one event of one watch; nothing was polled.",
		"每一行都是同一个 watch 上的一个事件，没有任何轮询。")
)

// Part 2: many changes cause few runs.
var (
	DemoBurstTitle = message(
		"2/5 A burst: {changes} changes to the one key {key} (the workqueue holds a key once, however often it is added)",
		"2/5 短时间内的大量变化：同一个 key {key} 连续修改 {changes} 次（同一个 key 在工作队列 workqueue 里只排一次）")
	DemoBurstDone = message(
		"{changes} changes in {duration}: {events} {events:event|events} arrived, the handler added the key {adds} {adds:time|times}, the worker ran {runs} {runs:time|times}. Its last run read change {last}.",
		"{duration} 内修改 {changes} 次：收到 {events} 个事件，回调入队 {adds} 次，worker 只运行了 {runs} 次；最后一次读到的是第 {last} 次修改。")
	DemoBurstWhy = message(
		"The informer's handler only adds the key to the workqueue. While the worker is busy, the key is queued once. The next run reads the newest state.",
		"informer 的回调只把 key 加入 workqueue。worker 正忙时，这个 key 在队列里只排一次。下一次运行读到的是最新状态。")
)

// Part 3: retries, with a line for each attempt. {gap} is the backoff before
// it.
var (
	DemoRetryTitle = message(
		"3/5 A key that fails is retried: {key} needs {missing}, which does not exist yet",
		"3/5 失败自动重试：{key} 需要 {missing}，而它还不存在")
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
		"4/5 A controller: it wants {wanted} replicas of each Deployment in {namespace}, and {key} is created with {replicas}",
		"4/5 一个控制器：它要求 {namespace} 里每个 Deployment 都有 {wanted} 个副本，而 {key} 创建时只有 {replicas} 个")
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

// Part 5: a new object overtakes a backlog.
var (
	DemoBacklogTitle = message(
		"5/5 A new object overtakes a backlog: a controller starts with {objects} old objects, one worker, and {work} for each",
		"5/5 新对象不必等待积压：控制器启动时有 {objects} 个旧对象，只有一个 worker，每个要处理 {work}")
	DemoBacklogDone = message(
		"{key} ran after {wait}, ahead of {overtaken} old {overtaken:object|objects}.",
		"{key} 等待 {wait} 就得到处理，排在 {overtaken} 个旧对象之前。")
	DemoBacklogWhy = message(
		"Changes go before unchanged objects. In a first-in, first-out queue it would have waited {wait} longer.",
		"有变化的对象优先处理。如果队列是先进先出的，它还要再等 {wait}。")
)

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
		"It continues for another {time} (--for {limit}). Ctrl+C to quit",
		"还会继续 {time}（--for {limit}）。Ctrl+C 退出")
)

// The last line, if --for ends the demo after or during its parts, or if a step
// times out.
var (
	DemoTimeUp = message("Time is up (--for). The demo has ended.", "时间到（--for），演示结束。")

	DemoCutShort = message(
		"Time is up; the whole demo takes about {seconds} s.",
		"时间到；完整演示大约需要 {seconds} 秒。")
	DemoStuck = message(
		"part {part} of the demo made no progress within {time}: {reason}",
		"演示的第 {part} 部分在 {time} 内没有进展：{reason}")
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
