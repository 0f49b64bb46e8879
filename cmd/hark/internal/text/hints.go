package text

// Hints that follow the warnings of hark run and hark watch.
var (
	TryUnpark = message(
		"fix the cause, then change the object or restart hark; with --state, also pass --retry-parked",
		"排除原因后，修改该对象或重启 hark；用了 --state 时还要加上 --retry-parked")
	TryFindHang = message(
		"find out where the program hangs, or give a shorter --timeout",
		"查明程序卡在哪里，或缩短 --timeout")
	TryMoreWorkers = message(
		"find out where the program hangs; if it is only slow, raise --workers",
		"查明程序卡在哪里；如果只是慢，请加大 --workers")
	TryOneAnswer  = message(`write exactly one answer for each request, and copy the request's "id" into it`, `每个请求只应答一次，并带上该请求的 "id"`)
	TryIdempotent = message(
		"keep the program idempotent, because the next leader runs it again for this object",
		"确保程序是幂等的：下一个 leader 会再次处理该对象")

	TryServerHealth = message(
		"if this keeps happening, check the API server and any proxy in front of it",
		"如果反复出现，请检查 API server 及其前面的代理")
	TryInstallCRD = message(
		"install the CRD, or find the type's name and version with kubectl api-resources",
		"安装 CRD，或用 kubectl api-resources 核对类型的名字和版本")
	TryMendWatch = message(
		"fix the error of this type's watch, which an earlier line shows",
		"在前面的输出中找到该类型监听失败的原因，并加以解决")

	TryFinalizerRights = message(
		"check that hark may list, watch and patch all objects of the type, including unselected ones",
		"确认 hark 对该类型的所有对象（包括未选中的）都有 list、watch 和 patch 权限")
	TryRestoreLabel = message(
		"restore the namespace's label until these objects are deleted, or remove their finalizer",
		"恢复命名空间的标签，等这些对象删除后再去掉；或者手动移除它们的 finalizer")
	TryCleanUpByHand = message(
		"handle these objects by hand; with --finalizer, no deletion is missed",
		"手动处理这些对象；加上 --finalizer 就不会漏掉删除")
	TryGetObject = message(
		"kubectl get, to see whether the parked objects still exist",
		"用 kubectl get 查看已搁置的对象是否还在")

	TryLeaseRights = message(
		"check the credentials, and grant get, list, watch, create and update on leases in the Lease's namespace",
		"检查凭据，并在 Lease 所在的命名空间授予 leases 的 get、list、watch、create 和 update 权限")
	TryLeaseTimes = message(
		"after a crash, wait for the Lease to expire; if the API server is slow, raise --leader-elect-renew-deadline and --leader-elect-lease-duration",
		"如果持有者已崩溃，等 Lease 过期即可；如果是 API server 慢，请加大 --leader-elect-renew-deadline 和 --leader-elect-lease-duration")
	TrySameShards = message(
		"finish the rollout, so that all replicas have the same --shards",
		"完成滚动更新，让所有副本的 --shards 一致")
	TryReplicaLogs = message(
		"if this lasts, look for a long run or a failing watch in the logs of all replicas",
		"如果迟迟不恢复，请查看各副本的日志，找出耗时过长的运行或失败的监听")

	TryStateDir = message(
		"check the permissions and the free space of the directory of --state",
		"检查 --state 所在目录的权限和剩余空间")
	TryMendKubeconfig = message(
		"check your kubeconfig and the free space in TMPDIR, before the program's credentials expire",
		"在程序的凭据过期之前，检查 kubeconfig 和 TMPDIR 的剩余空间")
	TryCollector = message(
		"check that OTEL_EXPORTER_OTLP_ENDPOINT names an OTLP/HTTP collector; runs are not affected",
		"确认 OTEL_EXPORTER_OTLP_ENDPOINT 指向 OTLP/HTTP collector；程序的运行不受影响")
)
