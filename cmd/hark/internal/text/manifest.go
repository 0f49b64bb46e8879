package text

// Messages of "hark manifest".
var (
	ManifestShort = message("Print a Deployment that runs a program as a controller", "生成部署清单，以 Deployment 方式运行控制器")
	ManifestLong  = message(`Print the manifest of a Deployment that runs "hark run TYPE -- CMD" in the cluster. It
includes a service account with the permissions that hark needs for these types, Leases
for the leader election, and a disruption budget.

The image must contain CMD, and hark in its PATH. The flags of "hark run" are passed on.
The namespace is that of --namespace or the context. hark asks the cluster for the types.
Add the permissions that CMD itself needs.`,
		`输出一个 Deployment 的清单，它在集群中运行 "hark run TYPE -- CMD"。清单还包括：
service account 和 hark 处理这些类型所需的权限、选主用的 Lease、PodDisruptionBudget。

镜像中必须有 CMD，并且 PATH 中有 hark。"hark run" 的选项会原样传给它。
命名空间由 --namespace 或 context 决定。资源类型从集群中查询。CMD 自己需要的权限请另行添加。`)
	ManifestExamples = message(`# Two replicas: one works, the other stands by
{command} manifest deployments --image example.com/sync:1 -- ./sync.sh | kubectl apply -f -
# All three work, each on a part of the ConfigMaps of all namespaces
{command} manifest configmaps -A --replicas 3 --shards 8 --image example.com/sync:1 -- ./sync.sh`,
		`# 两个副本：一个工作，另一个待命
{command} manifest deployments --image example.com/sync:1 -- ./sync.sh | kubectl apply -f -
# 三个副本同时工作，分担所有命名空间的 ConfigMap
{command} manifest configmaps -A --replicas 3 --shards 8 --image example.com/sync:1 -- ./sync.sh`)

	ManifestRights = message("The roles have what hark needs. Add the rights that the program needs.", "这些角色只包含 hark 需要的权限。程序自己需要的权限请另行添加。")
	NoImage        = message("--image IMAGE is missing", "缺少 --image IMAGE")
)
