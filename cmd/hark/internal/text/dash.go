package text

// This file holds the messages of the flag --dash, which serves a dashboard of
// a command's informers and controllers. It also holds the words for the codes
// in the dashboard's JSON documents.

// The address of the dashboard, printed when a command starts.
var (
	DashboardURL = message("dashboard: {url}", "仪表盘：{url}")
)

// Why the dashboard cannot be served, and what to try.
var (
	FlagNeedsDash = message("{flag} needs --dash HOST:PORT", "{flag} 需要 --dash HOST:PORT")

	BadDashAddr = message(
		"--dash must be HOST:PORT or off, not {addr}",
		"--dash 必须是 HOST:PORT 或 off，不能是 {addr}")
	BadDashHost = message(
		"--dash-host must be a host name without a port, not {host}",
		"--dash-host 必须是不带端口的主机名，不能是 {host}")
	DashListenFailed = message("the dashboard cannot be served: {reason}", "无法启动仪表盘：{reason}")

	TryDashPort = message(
		"--dash 127.0.0.1:0, which takes a free port",
		"用 --dash 127.0.0.1:0，由系统选择空闲端口")
)

// dashStates maps the codes in a dashboard's documents to the words that "hark
// inspect" prints. The codes must be spelled as package dashapi documents them,
// which also says what each means. A code with several uses is listed only
// once: for example, "waiting" is also a state of a key.
var dashStates = map[string]Message{
	// The state of an informer.
	"waiting":  message("waiting", "等待中"),
	"listing":  message("listing", "正在列出"),
	"watching": message("watching", "监听中"),
	"stopped":  message("stopped", "已停止"),
	"optional": message("optional, not installed", "可选，未安装"),
	"stale":    message("cache is stale", "缓存已过期"),

	// Why an informer fails.
	"forbidden":    message("forbidden", "无权限"),
	"unauthorized": message("unauthorized", "凭据无效"),
	"missing":      message("kind not found", "类型不存在"),
	"throttled":    message("throttled", "被限流"),
	"unreachable":  message("unreachable", "无法连接"),
	"silent":       message("no answer", "无响应"),
	"server-error": message("server error", "服务端报错"),
	"undecodable":  message("cannot be decoded", "无法解码"),

	// The state of a controller.
	"not-started": message("not started", "未启动"),
	"idle":        message("idle", "空闲"),
	"working":     message("working", "工作中"),
	"keeping-up":  message("keeping up", "处理及时"),
	"behind":      message("falling behind", "处理跟不上"),
	"backlog":     message("has a backlog", "有积压"),
	"catching-up": message("catching up", "积压正在消化"),
	"all-busy":    message("all workers busy", "所有 worker 都在忙"),
	"all-stuck":   message("all workers stuck", "所有 worker 都卡住了"),
	"taking-over": message("failover under way", "正在切换 leader"),
	"standby":     message("standing by", "待命中"),
	"stopping":    message("stopping", "正在停止"),
	"no-worker":   message("not working", "未在工作"),

	// The state of a key.
	"unreconciled":  message("not run yet", "尚未运行"),
	"queued":        message("queued", "排队中"),
	"running":       message("running", "运行中"),
	"stuck":         message("stuck", "卡住"),
	"retrying":      message("retrying", "重试中"),
	"parked":        message("parked", "已搁置"),
	"scheduled":     message("scheduled", "已安排"),
	"done":          message("done", "已完成"),
	"outdated":      message("changed since its last run", "运行后有变化"),
	"terminating":   message("terminating", "删除中"),
	"elsewhere":     message("not handled here", "非本进程处理"),
	"not-ready":     message("not ready yet", "尚未就绪"),
	"abandoned":     message("given up", "已放弃"),
	"unfinished":    message("left undone", "未完成"),
	"dry-run":       message("dry run", "试运行"),
	"filter-failed": message("filter failed", "过滤出错"),

	// The priority class of a queued key.
	"routine": message("routine", "例行"),
	"change":  message("change", "变化"),
	"urgent":  message("urgent", "紧急"),

	// The result of a run, which is one reconcile of a key. A run that asked to
	// be requeued has succeeded, and one that is retried has failed.
	"skipped":     message("not queued", "未入队"),
	"succeeded":   message("succeeded", "成功"),
	"requeued":    message("succeeded", "成功"),
	"retried":     message("failed", "失败"),
	"interrupted": message("interrupted", "被中断"),

	// The cause of a run. The words for "retry" and "after" are followed by a
	// duration.
	"initial": message("existed at the start", "启动时已存在"),
	"relist":  message("found in a list", "重新列出时发现"),
	"resync":  message("resync", "resync"),
	"retry":   message("retry after", "退避后重试"),
	"after":   message("asked for by the last run, after", "上次运行要求，间隔"),
	"manual":  message("requeued by hand", "手动重新入队"),
	"other":   message("not known", "未知"),
	"program": message("asked for by the program", "程序要求"),
	"scope":   message("the watched namespaces changed", "监听的命名空间有变化"),
	"takeover": message(
		"existed when this process became the leader",
		"本进程成为 leader 时已存在"),
	"requeue-all": message(
		"a change could not be mapped, or an optional kind came or went",
		"有变化无法映射到 key，或可选类型出现、消失"),

	// What happened to an object, or why it is absent.
	"added":      message("added", "已创建"),
	"modified":   message("modified", "已修改"),
	"deleted":    message("deleted", "已删除"),
	"unselected": message("no longer selected", "不再匹配选择器"),
	"not found":  message("not in the cache", "不在缓存中"),

	// Why a Lease changed hands: "move." followed by a membership.MoveReason.
	// "hark run" prints these too, after the word "because".
	"move.Created":  message("it was new", "Lease 是新建的"),
	"move.Released": message("its holder stopped and released it", "原持有者正常退出并释放了它"),
	"move.NotReady": message("the caches of its holder were not synced", "原持有者的缓存没有同步"),
	"move.Balanced": message("the processes share the shards evenly", "各进程重新均分分片"),
	"move.Expired":  message("its holder did not renew it in time", "原持有者没有按时续期"),
	"move.Unknown":  message("this process did not see why", "本进程没有观察到原因"),
}

// DashState returns the words for a code, and whether the catalogue has them.
func DashState(code string) (Message, bool) {
	m, ok := dashStates[code]
	return m, ok
}
