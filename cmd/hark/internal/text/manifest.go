package text

// "hark run" watches objects, and runs a program of the user for each one that
// changes. This file holds the messages of "hark manifest", which prints the
// YAML that deploys such a command to a cluster.

// The help of the command.
var (
	ManifestShort = message(
		"Print a Deployment that runs a program as a controller",
		"生成部署清单，以 Deployment 方式运行控制器")

	ManifestLong = message(`Print the manifest of a Deployment that runs "hark run TYPE -- CMD" in the cluster. It
includes a service account with the permissions that hark needs for these types, Leases
for the leader election, and from Kubernetes 1.27 on a disruption budget.

The image must have hark in its PATH, and CMD unless --script ships it.
The files of --script are mounted as the read-only working directory of CMD, and may have
128 KiB in total. The root file system is read-only too, so CMD must write its files to
/tmp, which is also HOME. The pods run as user 65532, and meet the Pod Security Standard
"restricted".

Those flags of "hark run" that are listed below are passed on. The others do not suit a
Deployment, such as --once, or are set by the manifest, such as --leader-elect.
The namespace is that of --namespace or the context. hark asks the cluster for the types.

Name the permissions that CMD itself needs with --allow, in the form
VERBS=TYPE[/NAME][:n=NAMESPACES][:sub=SUBRESOURCE]. By default they apply to the watched
namespaces. If you grant create for a single object, CMD must create it with server-side
apply. TYPE can also be signers, users, groups, uids or userextras, as in
approve=signers/example.com/my-signer or impersonate=users/ann.

With --namespace-selector, the manifest has a RoleBinding for each namespace that matches
now. In a namespace that matches later, hark waits until you apply a new manifest, or create
the binding with the command at the top of the old one. A namespace that stops matching
keeps its binding until you delete it.

Give CMD a credential with --from or --mount: the manifest names the Secret, and never
contains its values. The Secret must be in the namespace of the pods. If it changes, run
"kubectl rollout restart" to update the variables of --from.`,
		`输出一个 Deployment 的清单，它在集群中运行 "hark run TYPE -- CMD"。清单还包括：
service account 和 hark 处理这些类型所需的权限、选主用的 Lease，以及
PodDisruptionBudget（Kubernetes 1.27 及以上）。

镜像的 PATH 中必须有 hark。CMD 可以放在镜像里，也可以用 --script 随清单发布。
--script 的文件会挂载为 CMD 的只读工作目录，总大小不能超过 128 KiB。根文件系统也是
只读的，CMD 要写文件请用 /tmp，它同时也是 HOME。Pod 以用户 65532 运行，符合 Pod 安全
标准中的 "restricted" 级别。

下面列出的 "hark run" 选项会原样传入 Pod。其余选项要么不适用于 Deployment（如 --once），
要么已由清单设置（如 --leader-elect）。
命名空间由 --namespace 或 context 决定。资源类型从集群中查询。

CMD 需要的权限用 --allow 指定，格式为 VERBS=TYPE[/NAME][:n=NAMESPACES][:sub=SUBRESOURCE]，
默认作用于所监听的命名空间。如果只对单个对象授予 create，CMD 必须用 server-side apply
创建它。TYPE 也可以是 signers、users、groups、uids 或 userextras，例如
approve=signers/example.com/my-signer 或 impersonate=users/ann。

使用 --namespace-selector 时，清单为当前匹配的每个命名空间生成一个 RoleBinding。对于
之后才匹配的命名空间，hark 会一直等待，直到你应用新的清单，或用旧清单开头的命令创建
绑定。不再匹配的命名空间会保留它的绑定，需要你自己删除。

凭据用 --from 或 --mount 传给 CMD：清单里只有 Secret 的名字，没有它的内容。Secret 必须
位于 Pod 所在的命名空间。Secret 变化后，请运行 "kubectl rollout restart" 来更新
--from 设置的环境变量。`)

	ManifestExamples = message(`# Two replicas: one works, the other stands by
{command} manifest deployments --image example.com/sync:1 -- ./sync.sh | kubectl apply -f -
# Ship a script, with the keys of a Secret as its variables
{command} manifest deployments --image example.com/hark:1 --script sync.sh --from secret/token -- ./sync.sh
# All three work, each on a part of the ConfigMaps of all namespaces
{command} manifest configmaps -A --replicas 3 --shards 8 --image example.com/sync:1 -- ./sync.sh`,
		`# 两个副本：一个工作，另一个待命
{command} manifest deployments --image example.com/sync:1 -- ./sync.sh | kubectl apply -f -
# 随清单发布脚本，并把 Secret 的各个键作为它的环境变量
{command} manifest deployments --image example.com/hark:1 --script sync.sh --from secret/token -- ./sync.sh
# 三个副本同时工作，分担所有命名空间的 ConfigMap
{command} manifest configmaps -A --replicas 3 --shards 8 --image example.com/sync:1 -- ./sync.sh`)
)

// Notes that are printed as a comment at the top of the manifest: what it
// permits, and how to reach its pods. The two about bindings are only for
// --namespace-selector.
var (
	ManifestPermissions = message(
		"The roles grant the permissions that hark needs, and those of --allow for the program.",
		"这些角色包含 hark 需要的权限，以及 --allow 授予程序的权限。")

	ManifestClusterBinding = message(
		"The ClusterRoleBinding {role} grants its permissions in ALL namespaces, not only in the selected ones.",
		"ClusterRoleBinding {role} 把所选命名空间需要的权限授予了所有命名空间。")
	ManifestRoleBindings = message(`The permissions apply in the {number} {number:namespace that matches|namespaces that match} --namespace-selector now.
For a namespace that matches later, generate and apply the manifest again, or run:
  kubectl create rolebinding {role} --clusterrole={role} --serviceaccount={account} -n NAMESPACE{flags}`,
		`权限只授予了当前匹配 --namespace-selector 的 {number} 个命名空间。
以后有新的命名空间匹配时，请重新生成并 apply 清单，或者运行：
  kubectl create rolebinding {role} --clusterrole={role} --serviceaccount={account} -n NAMESPACE{flags}`)
	ManifestUndo = message(
		"kubectl rollout undo restores scripts, but not permissions. If those changed, apply the old manifest.",
		"kubectl rollout undo 只恢复脚本，不恢复权限。如果权限有变，请重新 apply 旧的清单。")
	ManifestUninstall = message(
		"To uninstall, pass this manifest to kubectl delete -f. Then delete what earlier versions have left:",
		"卸载时，先对这份清单运行 kubectl delete -f，再删除旧版本留下的对象：")
	ManifestPortForward = message(
		"When the pods run, forward the ports of the leader:",
		"Pod 运行后，用这条命令转发 leader 的端口：")
	ManifestMetrics   = message("Metrics: {url}", "指标：{url}")
	ManifestDashboard = message("Dashboard: {url}", "仪表盘：{url}")
)

// Usage errors for a missing flag. --name is needed only if the objects cannot
// be named after the program, for example because that is kubectl or sh.
var (
	ImageFlagMissing = message("--image IMAGE is missing", "缺少 --image IMAGE")

	NameFlagMissing = message(
		"--name NAME is missing: {program} does not tell this job from others",
		"缺少 --name NAME：仅凭 {program} 无法区分不同的任务")
)

// Usage errors for the value of a flag that shapes all objects.
var (
	BadReplicas = message(
		"--replicas must be at least 1, not {value}",
		"--replicas 至少为 1，而不是 {value}")
	BadManifestName = message(
		"--name {value}: use at most 63 lowercase letters, digits and dashes, with no dash at either end",
		"--name {value}：最多 63 个字符，只能包含小写字母、数字和连字符，且首尾不能是连字符")
)

// Errors about the namespaces in which the manifest grants permissions.
var (
	GrantNeedsSelector = message(
		"--grant-all-namespaces needs --namespace-selector; to watch all namespaces, use -A",
		"--grant-all-namespaces 必须与 --namespace-selector 一起使用；监听所有命名空间请用 -A")
	TryListNamespaces = message(
		"use a login that may list namespaces, or pass --grant-all-namespaces to grant the permissions everywhere",
		"换一个有权 list 命名空间的身份；或加 --grant-all-namespaces，在所有命名空间授予权限")
)

// The error for an object that "kubectl apply" would refuse.
var (
	TooLargeToApply = message(
		"the {kind} takes {size} KiB as JSON, but kubectl apply can store at most {limit} KiB",
		"{kind} 转成 JSON 后有 {size} KiB，而 kubectl apply 最多只能保存 {limit} KiB")
	TryFilesInImage = message(
		"put large files into the image, instead of --script, --env or the arguments",
		"把较大的文件放进镜像，不要通过 --script、--env 或参数传入")
)

// Usage errors of the flags that configure the container.
var (
	BadPodDashAddr = message(
		"--dash must be off, or an address with a fixed port such as 127.0.0.1:8088, not {addr}",
		"--dash 应为 off，或端口固定的地址（如 127.0.0.1:8088），而不是 {addr}")
	BadEnv = message(
		"--env must be NAME=VALUE, with a name such as API_URL; for a credential use --from secret/NAME",
		"--env 应写成 NAME=VALUE，变量名形如 API_URL；凭据请用 --from secret/NAME")
	BadFrom = message(
		"--from must be secret/NAME or configmap/NAME, not {value}",
		"--from 应写成 secret/NAME 或 configmap/NAME，而不是 {value}")
	BadMount = message(
		"--mount must be secret/NAME=/DIRECTORY or configmap/NAME=/DIRECTORY, not {value}",
		"--mount 应写成 secret/NAME=/DIRECTORY 或 configmap/NAME=/DIRECTORY，而不是 {value}")
	MountOverlaps = message(
		"--mount {value} overlaps {directory}, which the pod needs; take a directory of its own, such as /etc/credentials",
		"--mount {value} 与 Pod 要用的 {directory} 重叠；请单独指定一个目录，如 /etc/credentials")
	BadResources = message(
		"--{flag} takes amounts of cpu, memory and ephemeral-storage, such as cpu=200m,memory=256Mi, not {value}",
		"--{flag} 用于指定 cpu、memory 和 ephemeral-storage 的用量，如 cpu=200m,memory=256Mi，而不是 {value}")
	RequestAboveLimit = message(
		"--requests has more {resource} than --limits: lower the request, or raise the limit",
		"--requests 中的 {resource} 超过了 --limits：请调低请求量，或调高上限")
)

// Usage errors of --allow, which grants permissions to the program.
var (
	BadAllow = message(
		"--allow must be VERBS=TYPE[/NAME][:n=NAMESPACES][:sub=SUBRESOURCE], not {value}; the verbs are {verbs}",
		"--allow 应写成 VERBS=TYPE[/NAME][:n=NAMESPACES][:sub=SUBRESOURCE]，而不是 {value}；可用的动词：{verbs}")
	SubresourceAsName = message(
		"--allow {value} names an object; for the subresource write :sub={name}",
		"--allow {value} 指的是对象的名字；子资源请写成 :sub={name}")
)

// Errors of --script, which ships a file with the manifest. The size in
// BadScriptContent must be that of maxScriptBytes in package manifest.
var (
	BadScriptName = message(
		"--script {file}: file names must differ, and have only ASCII letters, digits and -_.",
		"--script {file}：文件名不能重复，且只能包含英文字母、数字和 -_.")
	BadScriptContent = message(
		"--script {file}: scripts must be UTF-8 text, at most 128 KiB together; put other files into the image",
		"--script {file}：脚本必须是 UTF-8 文本，总共不超过 128 KiB；其他文件请放进镜像")
	BadScriptPath = message(
		"in the pod the script is ./{file}: write that after --",
		"脚本在 Pod 中的路径是 ./{file}，请在 -- 之后使用这个路径")
	ScriptNotShipped = message(
		"no --script ships {file}; for a program of the image write its absolute path",
		"--script 中没有 {file}；镜像里的程序请写绝对路径")
)
