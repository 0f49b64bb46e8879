package text

// This file holds the errors that several commands share, and their hints. A
// hint is printed after "try: " below its error, and its name begins with Try.
// Some hints have no error here, because hark reports that error in kubectl's
// words, which are not translated.

// Usage errors, from packages root and cmdutil. TryHelp follows most usage
// errors of all commands.
var (
	BadLang = message(
		"--lang must be en or zh, not {value}",
		"--lang 只能是 en 或 zh，不能是 {value}")
	BadColor = message(
		"--color must be auto, always or never, not {value}",
		"--color 只能是 auto、always 或 never，不能是 {value}")
	NegativeFor = message("--for must not be negative: {value}", "--for 不能是负数：{value}")

	BadShell = message(
		"completion needs one shell: bash, zsh, fish or powershell",
		"completion 需要指定一种 shell：bash、zsh、fish 或 powershell")
	UnexpectedArguments = message(
		"{command} takes no arguments, got {value}",
		"{command} 不接受参数：{value}")
	TryHelp = message("{command} --help", "{command} --help")
)

// Hints for a file that cannot be used, and for a temporary directory that
// cannot be created.
var (
	TryListFile = message("ls -l {file}", "ls -l {file}")

	TryWritableTempDir = message(
		"TMPDIR=DIR {command}, with a writable directory; {folder} is not writable",
		"TMPDIR=DIR {command}，换一个可写的目录；{folder} 不可写")
)

// The reader of standard output has stalled during a shutdown.
var (
	OutputBlocked = message(
		"stdout stayed blocked while hark was stopping, so the rest of the output is lost",
		"退出期间标准输出一直阻塞，剩余的输出已丢失")
	TryOutputFile = message(
		"check the program that reads the output, or redirect it to a file",
		"检查读取输出的程序，或者把输出重定向到文件")
)

// Hints for a type, field or namespace that cannot be watched, from packages
// connect and selection.
var (
	TryAPIResources = message(
		"kubectl api-resources{flags}, or --wait to wait until the server has it",
		"kubectl api-resources{flags}；或加 --wait 一直等到它出现")
	TryNoVersion = message("{kind}, without a version", "{kind}，不写版本")

	TryTypesInsteadOfAll = message(
		"{command} watch pods,services,deployments,replicasets,statefulsets,daemonsets,jobs,cronjobs; only kubectl get knows the type all",
		"{command} watch pods,services,deployments,replicasets,statefulsets,daemonsets,jobs,cronjobs；只有 kubectl get 支持类型 all")
	TryWatchable = message(
		"kubectl api-resources --verbs=list,watch{flags}",
		"kubectl api-resources --verbs=list,watch{flags}")
	TryFieldSelector = message(
		"--field-selector metadata.name=NAME; which other fields can be selected depends on the type, labels (-l) always can",
		"--field-selector metadata.name=NAME；其他可用的字段因类型而异，标签（-l）总是可用")
	TryNamespaces = message(
		"kubectl get namespaces{flags}, or --wait to wait until it exists",
		"kubectl get namespaces{flags}；或加 --wait 一直等到它出现")
)

// BadNamespace is the usage error for a name that no namespace can have.
var BadNamespace = message(
	"invalid namespace {name}: a name has at most 63 lowercase letters, digits and dashes, and no dash at either end",
	"命名空间 {name} 不合法：名字最多 63 个字符，只能包含小写字母、数字和 -，且不能以 - 开头或结尾")

// Usage errors of --namespace-selector, from package selection. ":n=" is the
// suffix with which an argument names its own namespaces, as in pods:n=shop.
var (
	SelectorAndNamespaces = message(
		"--namespace-selector and {flag} exclude each other: choose the namespaces in one way",
		"--namespace-selector 不能与 {flag} 合用：只能用一种方式选择命名空间")
	EmptyNamespaceSelector = message(
		"--namespace-selector must not be empty: -A selects all namespaces",
		"--namespace-selector 不能为空：选择所有命名空间请用 -A")
	UnusedNamespaceSelector = message(
		"--namespace-selector applies to no type: each is cluster-scoped or has its own :n=",
		"--namespace-selector 对所有类型都无效：它们不属于命名空间，或者自带 :n=")
	TryLabelSelector = message(
		"-l selects objects, also Namespaces, by their own labels",
		"用 -l 按对象自身的标签选择，Namespace 也一样")
)

// InterruptedEarly is the error of a command that would have ended by itself.
var InterruptedEarly = message("interrupted before the work was done", "命令被中断，工作尚未完成")

// The error of a command whose time limit, --for, ended before it had listed
// the existing objects. Without an error, its output would pass for complete.
var (
	NeverSynced = message(
		"the time given by --for ended before the first list was complete",
		"--for 的时间已到，首次 list 仍未完成")
	TryLongerFor = message(
		"a longer --for, or fix the cause if one is shown above",
		"延长 --for；如果上面给出了原因，请先解决")
)
