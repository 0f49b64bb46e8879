package text

// This file holds what hark prints on stderr about its watches. Except for the
// banner, these messages are shared by "hark watch", which prints the changes
// of objects, and "hark run", which runs a program for them. Package follow
// runs the watches of both.

// The banner of "hark watch", which is the line that says what it watches. It
// has one form for each way to choose namespaces, and WatchingCluster is for
// types that have none.
var (
	WatchingNamespace = message(
		"Watching {kinds} events in namespace={namespace}, Ctrl+C to quit",
		"监听 namespace={namespace} 的 {kinds} 事件，Ctrl+C 退出")
	WatchingAllNamespaces = message(
		"Watching {kinds} events in all namespaces, Ctrl+C to quit",
		"监听所有命名空间的 {kinds} 事件，Ctrl+C 退出")
	WatchingSelected = message(
		"Watching {kinds} events in the namespaces with {selector}, Ctrl+C to quit",
		"监听匹配 {selector} 的命名空间中的 {kinds} 事件，Ctrl+C 退出")
	WatchingCluster = message(
		"Watching {kinds} events, Ctrl+C to quit",
		"监听 {kinds} 事件，Ctrl+C 退出")
)

// Packages selection and follow print these while a watch cannot begin, and
// when the wait is over.
var (
	WaitingForServer = message("waiting for the server", "等待 API server 响应")

	WaitingForKind = message(
		"waiting for the resource type {kind}: {reason}",
		"等待资源类型 {kind} 出现：{reason}")
	KindAppeared = message(
		"the server has the resource type {kind} now",
		"资源类型 {kind} 已出现")
	OptionalKindMissing = message(
		"the server lacks the optional resource type {kind}; going on without it",
		"API server 没有可选的资源类型 {kind}；不等待它，继续运行")
	WaitingForNamespace = message(
		"waiting for the namespace {namespace}: it does not exist yet",
		"等待命名空间 {namespace} 出现：它还不存在")
	NamespaceAppeared = message(
		"the namespace {namespace} exists now",
		"命名空间 {namespace} 已出现")
	WaitingForName = message(
		"waiting for {name}: it does not exist yet",
		"等待 {name} 出现：它还不存在")
	WaitingForList = message(
		"{kind}: waiting for the first list from the server",
		"{kind}：等待 API server 返回首次 list 的结果")
)

// Package follow prints one of these when a watch fails, depending on the
// error. WatchReconnected is printed when the watch has recovered.
var (
	ConnectionLost = message(
		"{kind}: connection lost, reconnecting: {reason}",
		"{kind}：连接断开，正在重连：{reason}")
	WatchThrottled = message(
		"{kind}: the server is busy, retrying: {reason}",
		"{kind}：API server 繁忙，稍后重试：{reason}")
	WatchForbidden = message(
		"{kind}: forbidden, retrying until permission is granted: {reason}",
		"{kind}：没有权限；会一直重试，直到获得权限：{reason}")
	WatchUnauthorized = message(
		"{kind}: unauthorized, retrying: {reason}",
		"{kind}：API server 不接受当前凭据，正在重试：{reason}")
	KindGone = message(
		"{kind}: the server does not have this resource, waiting for it: {reason}",
		"{kind}：API server 没有这个资源类型，等待它出现：{reason}")
	WatchMalformed = message(
		"{kind}: invalid response, reconnecting: {reason}",
		"{kind}：API server 的响应无效，正在重连：{reason}")
	WatchExpired = message(
		"{kind}: the resourceVersion has expired, listing again: {reason}",
		"{kind}：resourceVersion 已过期，重新列出：{reason}")
	WatchFailed = message(
		"{kind}: failed, retrying: {reason}",
		"{kind}：出错，正在重试：{reason}")
	WatchReconnected = message(
		"{kind}: reconnected; missed changes follow",
		"{kind}：已重新连接，随后显示错过的变化")
)

// Plain words for network errors, which fill the {reason} of a failed watch.
var (
	ReasonTruncated = message("the response ended too early", "响应意外中断")
	ReasonRefused   = message("connection refused by {server}", "{server} 拒绝连接")
	ReasonNoHost    = message("no such host {host}", "找不到主机 {host}")
	ReasonProxy     = message("the proxy does not answer: {reason}", "代理没有响应：{reason}")
	ReasonSilent    = message("the server does not answer", "API server 没有响应")
)

// HintLine is the line below a failed watch, and the hints after it are values
// of its {command}. In TryCanI, {scope} holds the flags of kubectl for the
// namespace, with a leading space.
var (
	HintLine = message("try: {command}", "try: {command}")

	TryCanI = message(
		"kubectl auth can-i {verb} {resource}{scope}{flags}",
		"kubectl auth can-i {verb} {resource}{scope}{flags}")
	TryClusterInfo = message(
		"kubectl cluster-info{flags}, to see whether the cluster runs",
		"用 kubectl cluster-info{flags} 查看集群是否在运行")
	TryServerHealth = message(
		"if this keeps happening, check the API server and any proxy in front of it",
		"如果反复出现，请检查 API server 及其前面的代理")
	TryInstallCRD = message(
		"install the CRD, or find the type's name and version with kubectl api-resources{flags}",
		"安装 CRD，或用 kubectl api-resources{flags} 核对类型的名字和版本")
)

// Package follow prints these when it cannot show every change.
var (
	ObjectSkipped = message(
		"{kind}: skipped an object that cannot be read: {reason}",
		"{kind}：有一个对象无法读取，已跳过：{reason}")
	ObjectUndecodable = message(
		"{kind} {key} cannot be decoded: {reason}",
		"{kind} {key} 无法解码：{reason}")
	ChangesMerged = message(
		"output is slower than the cluster: some changes of one object are shown as one",
		"输出比集群的变化慢：同一对象的若干变化会合并显示")
)

// With --namespace-selector, package follow names the namespace of a failing
// watch, and reports the namespaces that come and go.
var (
	KindInNamespace = message(
		"{kind} in namespace={namespace}",
		"namespace={namespace} 的 {kind}")
	NoNamespaceSelected = message(
		"no namespace matches {selector} now",
		"目前没有命名空间匹配 {selector}")
	NamespaceEntered = message(
		"the namespace {namespace} matches {selector} now, and is watched",
		"命名空间 {namespace} 现在匹配 {selector}，开始监听")
	NamespaceLeft = message(
		"the namespace {namespace} no longer matches {selector}, and is not watched; its objects do not count as deleted",
		"命名空间 {namespace} 不再匹配 {selector}，停止监听；其中的对象不算被删除")
)
