package text

// This file holds the output of --help. Each command has a Short text for the
// list of commands, and most have a Long text and Examples for their own page.
// {command} is the name by which hark was called, such as "hark" or "kubectl
// hark".
//
// The help of the commands run, inspect and manifest is with their other
// messages, in run.go, inspect.go and manifest.go. The help of a flag is next
// to its definition.

// The headings and fixed phrases of every page.
var (
	HelpUsage           = message("Usage:", "用法：")
	HelpCommands        = message("Commands:", "命令：")
	HelpExamples        = message("Examples:", "示例：")
	HelpFlags           = message("Flags:", "选项：")
	HelpConnectionFlags = message("Connection flags:", "连接选项：")

	HelpMore = message(
		`Use "{command} COMMAND --help" for more about a command.`,
		`用 "{command} COMMAND --help" 查看某个命令的详细说明。`)
	HelpDefault = message(" (default {value})", "（默认 {value}）")
)

// The help of hark itself. The exit codes must match the Exit constants of
// package cmdutil.
var (
	RootShort = message(
		"Show changes of Kubernetes objects, and run programs for them",
		"显示 Kubernetes 对象的变化，并为它们运行程序")

	RootLong = message(`hark shows changes of Kubernetes objects, and runs programs for them.

Exit codes: 0 success, also after Ctrl+C; 1 error; 2 wrong usage; 130 second Ctrl+C.`,
		`hark 显示 Kubernetes 对象的变化，并为变化的对象运行程序。

退出码：0 成功，包括按 Ctrl+C 结束；1 出错；2 用法错误；130 第二次按 Ctrl+C。`)
)

// The help of "hark watch".
var (
	WatchShort = message("Show changes of objects as they happen", "实时显示对象发生的变化")

	WatchLong = message(`Print a line for each change of an object.

Existing objects come first, as Added; --watch-only leaves them out. After a lost
connection hark reconnects and prints the changes that it missed. No change is printed
twice. Events go to stdout, messages about the connection to stderr.

A line ends with the state of the object. For pods it has READY, STATUS and RESTARTS as
in "kubectl get pods", and why a container ended last: 0/1 CrashLoopBackOff restarts=5
(OOMKilled). For other kinds it is ready=1/3 (during a rollout also updated=1
observed=1/2), Ready, or the message of an Event. Objects that are marked for deletion
also have "deleting".

For a custom resource it is a condition such as Ready, the phase, the state or the ready
replicas. Without any of these, it is up to four short fields of the status, such as
health=Degraded progress=40%. A field is left out if its name or value suggests a
credential; --diff, --explain, -o json and -o yaml still show it. A boolean never counts
as a credential.

Each kind has its own watch, so there is no order between kinds: pods can be printed
before their Deployment.

An argument can have its own name, namespaces (or ALL), label and field selector:
TYPE[/NAME][:n=NS,...][:l=SEL][:f=SEL], as in "pods:l=app=web secrets/tls:n=infra".
These override -n, -A, --namespace-selector, -l and --field-selector for that argument,
and -l does not apply to an argument that names one object. If any argument has this form,
write pods/web instead of "pods web". Two arguments of the same type must not overlap.
Each has its own watch, so an object that moves from one to the other is printed as
Deleted and Added, in either order.

When a namespace starts to match --namespace-selector, its objects are printed as Added,
even with --watch-only. When it stops matching, or hark lacks permission in it, hark says
so on stderr, and does not print its objects as Deleted.

TYPE is written as for kubectl: pods, po, deploy, deployments.v1.apps. An unknown type
is an error. With --wait, or if TYPE contains its group (widgets.example.com), hark
waits for the type. It also waits for a NAME that does not exist, and for permissions.
With --no-wait these are errors. The values and annotations of Secrets are redacted.
Objects have no managedFields, unless --show-managed-fields is given.

If the time of --for runs out before hark has listed all objects, the exit code is 1.`,
		`实时显示对象发生的变化。

已有的对象先以 Added 列出，加 --watch-only 则不列出。连接断开后会一直重连，并补上
错过的变化；同一个变化不会显示两次。连接状态写到 stderr，事件写到 stdout。

每行末尾是对象的状态。Pod 显示的与 "kubectl get pods" 的 READY、STATUS、RESTARTS
相同，并附上容器上次退出的原因：0/1 CrashLoopBackOff restarts=5 (OOMKilled)。其他
类型显示 ready=1/3（滚动更新期间还有 updated=1 observed=1/2）、Ready 或者 Event 的
消息。已标记删除的对象，末尾再加上 deleting。

自定义资源优先显示 Ready 等 condition、phase、state 或就绪的副本数。这些都没有时，
从 status 中取最多四个较短的字段，例如 health=Degraded progress=40%。名字或取值疑似
凭据的字段不会显示（布尔值除外）；但 --diff、--explain、-o json 和 -o yaml 仍会输出
这些字段。

各个类型分别监听，彼此之间没有先后顺序：Pod 可能先于它所属的 Deployment 显示。

每个参数可以单独指定名称、命名空间（ALL 表示全部）、标签选择器和字段选择器：
TYPE[/NAME][:n=NS,...][:l=SEL][:f=SEL]，例如 "pods:l=app=web secrets/tls:n=infra"。
这些后缀只对该参数生效，并覆盖 -n、-A、--namespace-selector、-l 和 --field-selector；
指名单个对象的参数不受 -l 影响。只要有一个参数用了这种写法，就要写 pods/web，而不能写
"pods web"。同一类型的两个参数不能有重叠。每个参数分别监听，所以从一个参数的范围移到
另一个的对象会显示为 Deleted 和 Added，先后不定。

命名空间开始匹配 --namespace-selector 时，其中的对象会以 Added 显示，即使加了
--watch-only。命名空间不再匹配，或 hark 在其中没有权限时，hark 会在 stderr 上说明，
不会把其中的对象显示为 Deleted。

类型的写法与 kubectl 相同：pods、po、deploy、deployments.v1.apps。API server
上没有的类型会报错；但写全组名（widgets.example.com）或加上 --wait 时，会一直等到它出现。
NAME 还不存在或没有权限时也会等待；在脚本中可用 --no-wait，让这些情况立即报错。
Secret 的值和注解一律隐去；对象中不含 managedFields，除非加上 --show-managed-fields。

如果 --for 的时间已到，而 hark 还没有列出全部对象，退出码为 1。`)

	WatchExamples = message(`# Pods of the current namespace
{command} watch pods
# One pod, with its changed fields
{command} watch pod/tmp --diff
# Two kinds in all namespaces, one JSON document per line
{command} watch pods,deployments -A -o json`,
		`# 当前命名空间的 Pod
{command} watch pods
# 单个 Pod，并显示改了哪些字段
{command} watch pod/tmp --diff
# 所有命名空间的两种类型，每行一个 JSON 文档
{command} watch pods,deployments -A -o json`)
)

// The help of "hark demo". DemoLong lists what package tour shows, in the same
// order.
var (
	DemoShort = message(
		"Show events, retries and a controller, without a cluster",
		"无需集群，演示事件、重试和控制器")

	DemoLong = message(`Start an API server in this process and show five things live: the events of a pod; a
burst of changes that causes few runs; a key that fails and is retried; a controller
that scales a Deployment; a new object that overtakes a backlog. Then compare Hark's
informer with client-go's: how many pods the same controller creates when the watch is
late, and how much memory the same pods take. After that the demo goes on, and
reacts to your changes with kubectl from another terminal.`,
		`在本进程内启动一个 API server，实时演示五件事：一个 Pod 的事件；大量变化只引起几次运行；
一个 key 失败后重试；一个控制器为 Deployment 扩容；新对象越过积压。接着对比 Hark 和 client-go 的
informer：watch 延迟时，同一个控制器各创建多少个 Pod；缓存同一批 Pod，各占多少内存。
演示之后程序继续运行：在另一个终端用 kubectl 修改对象，这里会显示变化。`)

	DemoExamples = message(`# Until Ctrl+C
{command} demo
# End after the last part
{command} demo --for 30s`,
		`# 直到 Ctrl+C
{command} demo
# 演示结束后退出
{command} demo --for 30s`)
)

// The help of "hark completion".
var (
	CompletionShort = message("Print the completion script of a shell", "输出 shell 补全脚本")

	CompletionLong = message(`Print a script that completes commands, flags, types, names, namespaces and contexts.
In bash, load the package bash-completion first, as you do for kubectl.
The bash 3.2 of macOS needs version 1 of that package.

The plugin "kubectl hark" needs no script. Create a link to this program with the name
kubectl_complete-hark in a directory of PATH.`,
		`输出 bash、zsh、fish 或 powershell 的补全脚本：
可补全命令、选项、资源类型、名字、命名空间和 context。
与 kubectl 相同，在 bash 里要先加载 bash-completion；
macOS 自带的 bash 3.2 需要它的 1.x 版本。

作为 kubectl 插件时不需要脚本：在 PATH 的某个目录里
放一个指向本程序、名为 kubectl_complete-hark 的链接即可。`)

	CompletionExamples = message(`# bash, in this shell
eval "$({command} completion bash)"
# zsh, in this shell
autoload -Uz compinit && compinit && source <({command} completion zsh)
# fish, permanently
{command} completion fish > ~/.config/fish/completions/hark.fish`,
		`# bash，在当前 shell 生效
eval "$({command} completion bash)"
# zsh，在当前 shell 生效
autoload -Uz compinit && compinit && source <({command} completion zsh)
# fish，长期生效
{command} completion fish > ~/.config/fish/completions/hark.fish`)
)

// The commands that need only one line.
var (
	VersionShort = message("Print the version", "显示版本")
	HelpShort    = message("Help about a command", "查看命令的帮助")
)
