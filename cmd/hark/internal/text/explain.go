package text

// This file holds the sentences with which "hark watch --explain" describes a
// change. Package explain chooses them by comparing the old and the new object.
// Several may be joined on one line (see Lang.Sentences), so they begin in
// lower case and have no full stop.

// The metadata of any object.
var (
	BelongsTo         = message("belongs to {owner}", "属于 {owner}")
	MarkedForDeletion = message("marked for deletion", "已标记删除")

	MarkedWithFinalizers = message(
		"marked for deletion; waits for finalizer {finalizers}",
		"已标记删除，等待 finalizer {finalizers}")
	GracePeriodOver   = message("about to be removed", "即将移除")
	FinalizerAdded    = message("finalizer {name} added", "新增 finalizer {name}")
	FinalizerRemoved  = message("finalizer {name} removed", "finalizer {name} 已移除")
	LabelSet          = message("label {name} set to {value}", "标签 {name} 设为 {value}")
	LabelRemoved      = message("label {name} removed", "标签 {name} 已移除")
	AnnotationSet     = message("annotation {name} set to {value}", "注解 {name} 设为 {value}")
	AnnotationChanged = message("annotation {name} changed", "注解 {name} 有变化")
	AnnotationRemoved = message("annotation {name} removed", "注解 {name} 已移除")
)

// A pod as a whole.
var (
	PodScheduled     = message("scheduled on {node}", "已调度到 {node}")
	PodUnschedulable = message("cannot be scheduled: {reason}", "无法调度：{reason}")
	PodReady         = message("the pod is ready", "Pod 已就绪")
	PodNotReady      = message("the pod is not ready any more", "Pod 不再就绪")
	PodSucceeded     = message("all containers have finished", "所有容器均已正常结束")
	PodFailed        = message("the pod failed: {reason}", "Pod 失败：{reason}")
)

// The containers of a pod. {count} is an ordinal number, such as "5th" in
// English. AndRestarted is appended to a sentence about a container that ended.
var (
	ContainerCreating = message("container {name} is being created", "正在创建容器 {name}")
	ContainerStarted  = message("container {name} started", "容器 {name} 已启动")

	ContainerWaiting = message(
		"container {name} waits: {reason}",
		"容器 {name} 正在等待：{reason}")
	ContainerEnded = message(
		"container {name} ended with exit code {code}",
		"容器 {name} 退出，退出码 {code}")
	ContainerEndedBecause = message(
		"container {name} ended with exit code {code} ({reason})",
		"容器 {name} 退出，退出码 {code}（{reason}）")
	ContainerOOMKilled = message(
		"container {name} was OOMKilled ({code})",
		"容器 {name} 因内存超限被终止（OOMKilled，{code}）")
	ContainerRestarted = message(
		"container {name} restarted for the {count} time",
		"容器 {name} 第 {count} 次重启")
	AndRestarted = message(", restarted for the {count} time", "，第 {count} 次重启")
)

// The scaling and the rollouts of a workload, such as a Deployment.
var (
	WorkloadScaled = message("scaled from {old} to {new}", "副本数从 {old} 调整为 {new}")
	RolloutImages  = message("rollout of {images} began", "开始滚动更新到 {images}")

	RolloutTemplate = message(
		"rollout of a changed pod template began",
		"Pod 模板有变化，开始滚动更新")
	RolloutRestart = message("a restart of all pods began", "开始重启所有 Pod")
	RolloutDone    = message("the rollout is complete", "滚动更新已完成")
)

// The counts in a workload's status. {count} is the current number, and
// {wanted} the desired one. SurplusUpdated and SurplusReady replace
// ReplicasUpdated and ReplicasReady while a workload scales down, to avoid
// "3 of 1 replicas".
var (
	ReplicasUpdated = message(
		"{count} of {wanted} replicas {count:is|are} up to date",
		"{wanted} 个副本中有 {count} 个已更新")
	ReplicasReady = message(
		"{count} of {wanted} replicas {count:is|are} ready",
		"{wanted} 个副本中有 {count} 个就绪")
	SurplusUpdated = message(
		"{count} {count:replica is|replicas are} up to date, {wanted} {wanted:is|are} wanted",
		"{count} 个副本已更新，需要 {wanted} 个")
	SurplusReady = message(
		"{count} {count:replica is|replicas are} ready, {wanted} {wanted:is|are} wanted",
		"{count} 个副本就绪，需要 {wanted} 个")
	PodsExist = message(
		"{count} {count:pod exists|pods exist}, {wanted} {wanted:is|are} wanted",
		"现有 {count} 个 Pod，需要 {wanted} 个")
	PodsUpdated = message(
		"{count} of {wanted} pods {count:is|are} up to date",
		"{wanted} 个 Pod 中有 {count} 个已更新")
	PodsReady = message(
		"{count} of {wanted} pods {count:is|are} ready",
		"{wanted} 个 Pod 中有 {count} 个就绪")
)

// Jobs.
var (
	JobPodsSucceeded = message(
		"{count} of {wanted} pods succeeded",
		"需要成功 {wanted} 个 Pod，已成功 {count} 个")
	JobPodsSucceededNoTotal = message(
		"{count} {count:pod has|pods have} succeeded",
		"已有 {count} 个 Pod 成功")
	JobPodsFailed = message("{count} {count:pod has|pods have} failed", "已有 {count} 个 Pod 失败")
	JobComplete   = message("the job is complete", "Job 已完成")
	JobFailed     = message("the job failed: {reason}", "Job 失败：{reason}")
)

// Nodes.
var (
	NodeReady    = message("the node is ready", "节点已就绪")
	NodeNotReady = message("the node is not ready: {reason}", "节点未就绪：{reason}")

	NodeCordoned = message(
		"cordoned: it gets no new pods",
		"已停止调度（cordon）：不再接收新的 Pod")
	NodeUncordoned = message(
		"uncordoned: it gets new pods again",
		"已恢复调度（uncordon）：重新接收新的 Pod")
	TaintAdded   = message("taint {taint} added", "新增污点 {taint}")
	TaintRemoved = message("taint {taint} removed", "污点 {taint} 已移除")
)

// The address of a load balancer.
var (
	LoadBalancerAssigned = message(
		"the load balancer has the address {address}",
		"负载均衡器地址为 {address}")
	LoadBalancerRemoved = message(
		"the load balancer has no address any more",
		"负载均衡器不再有地址")
)

// The data of ConfigMaps and Secrets.
var (
	DataKeyAdded   = message("key {name} added", "新增键 {name}")
	DataKeyChanged = message("key {name} changed", "键 {name} 的值有变化")
	DataKeyRemoved = message("key {name} removed", "键 {name} 已移除")
)

// The conditions and the observedGeneration of any object.
var (
	ConditionIs = message("condition {type} is {status}", "状况 {type} 为 {status}")

	ConditionBecause = message(
		"condition {type} is {status}: {reason}",
		"状况 {type} 为 {status}：{reason}")
	GenerationObserved = message("the newest spec has been observed", "status 已对应最新的 spec")
)

// Changes that no sentence above describes. {path} is that of a field, such as
// spec.paused. OnlyTimesChanged is the last resort, if no change was worth
// naming.
var (
	FieldChanged         = message("{path} changed from {old} to {new}", "{path} 从 {old} 变为 {new}")
	FieldSet             = message("{path} set to {new}", "{path} 设为 {new}")
	FieldAdded           = message("{path} added", "新增 {path}")
	FieldRemoved         = message("{path} removed", "{path} 已移除")
	FieldChangedNoValues = message("{path} changed", "{path} 有变化")

	MoreFieldsChanged = message(
		"{count} more {count:field|fields} changed",
		"另有 {count} 个字段变化")
	OnlyTimesChanged = message(
		"only times or managed fields changed",
		"只有时间或 managedFields 变化")
)
