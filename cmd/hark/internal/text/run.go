package text

// "hark run" watches objects, and runs a program of the user for each one that
// changes. This file holds what it prints while it starts: the help, the errors
// of its flags, and the banner. The help text, RunLong, also defines the words
// that the messages use. A hint, whose name begins with Try, follows the error
// that it belongs to.

// The help of the command.
var (
	RunShort = message("Run a program for each object that changes", "为每个变化的对象运行程序")

	RunLong = message(`Run a program for each object that changes. Runs for one object never overlap; runs for
different objects do. Changes that arrive together cause one run. A failed run is tried
again after growing pauses. With --max-tries, an object that keeps failing is parked: it
runs again when it changes. Changes run before existing objects and resyncs, and
namespaces share the workers equally.

The program gets the newest state as JSON on stdin ({schema, key, type, object, last,
causes, merged, attempt, deadline}). The main fields are also in HARK_KEY, HARK_TYPE,
HARK_KIND, HARK_NAMESPACE, HARK_NAME, HARK_CAUSE, HARK_ATTEMPT and so on. {namespace},
{name} and {kind} in ARGS are replaced. No shell is involved. A kubectl in the program
works in the object's namespace by default. The input has what the previous run for the
object wrote, except after a restart or a failover, and with --allow-stale.

Exit codes of the program: 0 done; 75 try again later; 100 park the object; any other
failed, try again. For more, it writes an answer to the path in HARK_RESULT:
{"requeueAfter":"30s"}, {"park":"reason"}, {"retry":true} or {"error":"reason"}.
A failure can name the time of its retry: {"error":"reason","retryAfter":"30s"}.
Its stdout and stderr are passed on, and are never taken for an answer.

With --stream, one program per worker is kept running. It reads one request per line, and
writes an answer for each to HARK_RESULT. The answer repeats the id of the request:
{"id":"…"} means done, and {"id":"…","error":"reason"} failed. If hark watches several
namespaces, such a program has no default namespace, and must name one in each call.

hark misses a deletion that happens while no process works. With --finalizer, the object
stays until the program has handled its DELETED. Leaving the selectors is no deletion.

In --when, object is null for a deletion, and old is null for a creation. If the
expression fails, hark skips the change. It also fails if it takes more than half a
second, or builds more than 64 MiB of strings and lists.

With --once, hark ends when each existing object is done or parked. Exit code 75 and runs
that would have to wait then count toward --max-tries. requeueAfter is ignored, but a
cleanup that asks for it counts as failed. hark fails if the server, a permission, a type
or a named object is missing, unless you pass --wait.

With --state, parked objects stay parked after a restart. Failed and interrupted runs of
existing objects are repeated as ADDED, regardless of --on and --when. The file belongs to
one cluster and one selection of objects. hark replaces it on each save, so in a container,
mount its directory. It does not record related objects, so pass --retry-parked if you
have changed one while hark was not running.

A run fails if it leaves a child process that hark has to end. After the first Ctrl+C,
and at the end of --once, hark prints a summary. The exit code is 0 if all objects are
done, otherwise 1.`,
		`为每个变化的对象运行程序。同一对象一次只运行一个，不同对象并行；同时到来的变化
合并为一次运行。失败后按逐渐变长的间隔重试。加 --max-tries 时，一直失败的对象会被
搁置，直到它再次变化。新的变化先于已有对象和 resync 运行；各命名空间平分 worker。

程序从 stdin 得到 JSON 格式的最新状态（{schema, key, type, object, last, causes,
merged, attempt, deadline}），主要字段也在环境变量 HARK_KEY、HARK_TYPE、HARK_KIND、
HARK_NAMESPACE、HARK_NAME、HARK_CAUSE、HARK_ATTEMPT 等中。ARGS 里的 {namespace}、
{name}、{kind} 会被替换。全程不经过 shell。程序里的 kubectl 默认使用对象所在的
命名空间。输入包含该对象上一次运行写入的内容，但重启或切换 leader 之后，以及使用
--allow-stale 时除外。

程序的退出码：0 完成；75 稍后再试；100 搁置；其他表示失败，会重试。
程序还可以把应答写入 HARK_RESULT 所指的路径：{"requeueAfter":"30s"}、{"park":"原因"}、
{"retry":true} 或 {"error":"出错原因"}。失败时可以指定多久后重试：
{"error":"出错原因","retryAfter":"30s"}。stdout 和 stderr 原样转出，不会被当作应答。

加 --stream 时，每个 worker 保持一个常驻程序：它每行读入一个请求，再把应答写入
HARK_RESULT。应答须带上请求的 id：{"id":"…"} 表示完成，{"id":"…","error":"出错原因"}
表示失败。监听多个命名空间时，常驻程序没有默认命名空间，每次调用都要指明。

没有进程在工作时发生的删除会被漏掉。加 --finalizer 后，对象会保留到程序处理完它的
DELETED 为止。对象不再匹配选择器不算删除。

在 --when 中，删除时 object 为 null，创建时 old 为 null。表达式求值失败时，hark 会跳过
这次变化。求值超过半秒，或生成的字符串和列表超过 64 MiB，也算失败。

加 --once 时，每个已有对象都完成或被搁置后，hark 就结束。此时退出码 75 和需要等待的运行
都计入 --max-tries。requeueAfter 会被忽略，但清理返回它则算作失败。API server、权限、
类型或指名的对象缺失时，hark 会报错退出，除非加了 --wait。

加 --state 后，被搁置的对象在重启后仍保持搁置。对于仍然存在的对象，失败或被中断的运行
会以 ADDED 重做，不受 --on 和 --when 限制。一个文件只对应一个集群和一种对象选择方式。
hark 每次保存都会替换该文件，所以在容器中请挂载它所在的目录。文件不记录关联对象：如果在
hark 未运行时修改过关联对象，请加 --retry-parked。

程序退出后如果还留有子进程，hark 会终止它们，本次运行算作失败。第一次按 Ctrl+C 后，
或 --once 完成时，输出汇总；全部对象都已完成则退出码为 0，否则为 1。`)

	RunExamples = message(`# Print what would run, and why
{command} run deployments -A --dry-run -- ./check.sh
# Handle each ConfigMap with this label, then end
{command} run configmaps -l app=web --once -- ./sync.sh {namespace} {name}
# Only when the pod template changes, and park after five failures
{command} run deploy --when 'old != null && object != null && object.spec.template != old.spec.template' --max-tries 5 -- ./notify.py
# Keep one Python program per worker running
{command} run pods,nodes --stream --workers 4 -- python3 watcher.py`,
		`# 显示会运行什么、为什么
{command} run deployments -A --dry-run -- ./check.sh
# 处理带有此标签的每个 ConfigMap，完成后结束
{command} run configmaps -l app=web --once -- ./sync.sh {namespace} {name}
# 仅在 Pod 模板变化时运行；失败五次后搁置
{command} run deploy --when 'old != null && object != null && object.spec.template != old.spec.template' --max-tries 5 -- ./notify.py
# 每个 worker 保持一个常驻的 Python 程序
{command} run pods,nodes --stream --workers 4 -- python3 watcher.py`)
)

// Usage errors of --related and --related-optional, which run the program for
// an object when another object changes, such as one that it owns. {flag} is
// the name of the flag that was used.
var (
	BadRelated = message(
		"--{flag} must be owned=TYPE, referenced=TYPE, namespace=TYPE or all=TYPE, not {value}",
		"--{flag} 应写成 owned=TYPE、referenced=TYPE、namespace=TYPE 或 all=TYPE，而不是 {value}")
	RelatedNeedsAdd = message(
		"--related needs add in --on, because a change of a related object runs only the objects that would also run at startup",
		"使用 --related 时 --on 必须包含 add：关联对象变化后，只处理启动时会处理的对象")
	ReferencedNeedsUpdates = message(
		"--{flag} referenced= must run every update, because it may add a reference: put update into --on, and do not use old in --when",
		"任何一次更新都可能新增引用，所以 --{flag} referenced= 不能跳过更新：请在 --on 中加上 update，并且不要在 --when 中使用 old")
	OptionalNeedsGroup = message(
		"--related-optional needs the plural and the group of a type, such as podmonitors.monitoring.coreos.com, not {type}",
		"--related-optional 需要资源类型的复数名和 API 组，如 podmonitors.monitoring.coreos.com，而不是 {type}")
	RelatedScopeMismatch = message(
		"--related {relation} cannot join {kind} and {other}: a type is cluster-scoped",
		"--related {relation} 无法关联 {kind} 和 {other}：其中有不属于命名空间的类型")
)

// Errors of --finalizer and --former-finalizer. {right} is the missing
// permission, in the words of "kubectl auth can-i".
var (
	BadFinalizer = message(
		`--finalizer must be a name such as example.com/cleanup, not "{value}"`,
		`--finalizer 应是 example.com/cleanup 这样的名字，而不是 "{value}"`)
	BadFormerFinalizer = message(
		`--former-finalizer "{value}" needs --finalizer, and must be a valid name`,
		`--former-finalizer "{value}" 必须与 --finalizer 一起使用，并且是合法的名字`)
	FinalizerForbidden = message(
		"--finalizer needs the permission to {right}; nothing was changed",
		"--finalizer 缺少权限：{right}；尚未修改任何对象")
)

// BadFieldManager is the usage error for a name with which every write would fail.
var BadFieldManager = message(
	"--field-manager must be printable text of at most {limit} bytes, or the API server refuses it",
	"--field-manager 只能包含可打印字符，且不超过 {limit} 字节，否则 API server 会拒绝")

// Errors for a --state file that package runner cannot use. The file remembers
// the objects that have failed and are not retried (parked), so it fits only a
// command that selects the same objects. {what} names the setting that differs,
// {kept} is its value in the file, and {asked} its value in this command.
var (
	StateInUse = message(
		"--state {file} is in use by process {process}",
		"--state {file} 正被进程 {process} 使用")
	TryOwnState = message("a file of its own for each hark run", "每个 hark run 各用一个文件")

	StateOfOtherCommand = message(
		"--state {file} belongs to a command for other objects: {what} {kept}, not {asked}",
		"--state {file} 属于处理其他对象的命令：{what} 是 {kept}，不是 {asked}")
	TryOtherState = message(
		"another file, or rm {file} to forget what is parked",
		"换一个文件；或 rm {file}，清除搁置记录")
	StateOfNewerVersion = message(
		"--state {file} was written by a newer version of hark",
		"--state {file} 是由更新版本的 hark 写入的")
	TryUpgrade = message("upgrade hark, or use another file", "升级 hark，或换一个文件")

	StateEmpty = message(
		"--state {file} is empty, so it is not known which objects are parked",
		"--state {file} 是空文件，无法确定哪些对象已被搁置")
	TryRestoreState = message(
		"restore the file, or rm {file} to start afresh; hark creates it by itself",
		"恢复该文件；或 rm {file} 后从头开始，hark 会自己创建它")

	StateTooLarge = message(
		"--state {file} exceeds the limit of {limit} MiB",
		"--state {file} 超过了 {limit} MiB 的上限")
	TryStateFile = message("ls -l {file}, or another file", "ls -l {file}，或换一个文件")
)

// The error for a --health address on which hark cannot listen.
var (
	HealthListenFailed = message("--health cannot be served: {reason}", "无法提供 --health：{reason}")

	TryHealthPort = message(
		"--health :8080, or another free port",
		"--health :8080，或换一个空闲端口")
)

// The reasons that /readyz gives while hark starts.
var (
	NoAnswerYet    = message("the API server has not answered yet", "API server 尚未响应")
	ListingObjects = message("not all objects are listed yet", "尚未列出全部对象")
)

// The banner, which is the line that says what hark has started to do. It has
// one form for each way to choose namespaces, and RunningCluster is for types
// that have none. {command} is the user's program.
var (
	RunningNamespace = message(
		"Running {command} for changes of {kinds} in namespace={namespace}, Ctrl+C to end",
		"namespace={namespace} 的 {kinds} 每次变化都运行 {command}，Ctrl+C 结束")
	RunningAllNamespaces = message(
		"Running {command} for changes of {kinds} in all namespaces, Ctrl+C to end",
		"所有命名空间的 {kinds} 每次变化都运行 {command}，Ctrl+C 结束")
	RunningSelected = message(
		"Running {command} for changes of {kinds} in the namespaces with {selector}, Ctrl+C to end",
		"匹配 {selector} 的命名空间中的 {kinds} 每次变化都运行 {command}，Ctrl+C 结束")
	RunningCluster = message(
		"Running {command} for changes of {kinds}, Ctrl+C to end",
		"{kinds} 每次变化都运行 {command}，Ctrl+C 结束")
)

// A warning after the first lists, if a selector for several types matches
// nothing of one of them.
var (
	SelectorMatchesNothing = message(
		"no {kind} matches {selector}: the selector is for all types",
		"没有符合 {selector} 的 {kind}：选择器对所有类型都有效")
	TrySelectorPerType = message(
		"give each type its own selector: TYPE:l=SELECTOR",
		"给每种类型单独指定选择器：TYPE:l=SELECTOR")
)
