package text

// Messages of "hark manifest".
var (
	ManifestShort = message("Print a Deployment that runs a program as a controller", "生成部署清单，以 Deployment 方式运行控制器")
	ManifestLong  = message(`Print the manifest of a Deployment that runs "hark run TYPE -- CMD" in the cluster. It
includes a service account with the permissions that hark needs for these types, Leases
for the leader election, and a disruption budget.

The image must have hark in its PATH, and CMD unless --script ships it.
The flags of "hark run" are passed on.
The namespace is that of --namespace or the context. hark asks the cluster for the types.
Name the permissions that CMD itself needs with --allow.`,
		`输出一个 Deployment 的清单，它在集群中运行 "hark run TYPE -- CMD"。清单还包括：
service account 和 hark 处理这些类型所需的权限、选主用的 Lease、PodDisruptionBudget。

镜像的 PATH 中必须有 hark。CMD 可以放在镜像里，也可以用 --script 随清单发布。
"hark run" 的选项会原样传给它。
命名空间由 --namespace 或 context 决定。资源类型从集群中查询。CMD 需要的权限用 --allow 指定。`)
	ManifestExamples = message(`# Two replicas: one works, the other stands by
{command} manifest deployments --image example.com/sync:1 -- ./sync.sh | kubectl apply -f -
# All three work, each on a part of the ConfigMaps of all namespaces
{command} manifest configmaps -A --replicas 3 --shards 8 --image example.com/sync:1 -- ./sync.sh`,
		`# 两个副本：一个工作，另一个待命
{command} manifest deployments --image example.com/sync:1 -- ./sync.sh | kubectl apply -f -
# 三个副本同时工作，分担所有命名空间的 ConfigMap
{command} manifest configmaps -A --replicas 3 --shards 8 --image example.com/sync:1 -- ./sync.sh`)

	ManifestRights   = message("The roles have what hark needs, and the rights of --allow for the program.", "这些角色包含 hark 需要的权限，以及 --allow 授予程序的权限。")
	ManifestSelected = message(`The ClusterRoleBinding {role} gives the rights for the selected namespaces in ALL namespaces.
To limit them, leave it out, and bind the role in each selected namespace:
  kubectl create rolebinding {role} --clusterrole={role} --serviceaccount={account} -n NAMESPACE`,
		`ClusterRoleBinding {role} 把所选命名空间需要的权限授予了所有命名空间。
如需收紧，请去掉它，改为在每个所选的命名空间中绑定该角色：
  kubectl create rolebinding {role} --clusterrole={role} --serviceaccount={account} -n NAMESPACE`)
	NoName   = message("--name NAME is missing: {program} does not tell this job from others", "缺少 --name NAME：仅凭 {program} 无法区分不同的任务")
	BadAllow = message("--allow must be VERBS=TYPE[/NAME][:n=NAMESPACES][:sub=SUBRESOURCE], not {value}; the verbs are {verbs}",
		"--allow 应写成 VERBS=TYPE[/NAME][:n=NAMESPACES][:sub=SUBRESOURCE]，而不是 {value}；可用的动词：{verbs}")
	BadScriptName    = message("--script {file}: file names must differ, and have only ASCII letters, digits and -_.", "--script {file}：文件名不能重复，且只能包含英文字母、数字和 -_.")
	BadScriptContent = message("--script {file}: scripts must be UTF-8 text, at most 128 KiB together; put other files into the image",
		"--script {file}：脚本必须是 UTF-8 文本，总共不超过 128 KiB；其他文件请放进镜像")
	BadScriptPath     = message("in the pod the script is ./{file}: write that after --", "脚本在 Pod 中的路径是 ./{file}，请在 -- 之后使用这个路径")
	ScriptNotShipped  = message("no --script ships {file}; for a program of the image write its absolute path", "--script 中没有 {file}；镜像里的程序请写绝对路径")
	SubresourceAsName = message("--allow {value} names an object; for the subresource write :sub={name}", "--allow {value} 指的是对象的名字；子资源请写成 :sub={name}")
	NoImage           = message("--image IMAGE is missing", "缺少 --image IMAGE")
)
