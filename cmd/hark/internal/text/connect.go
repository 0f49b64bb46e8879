package text

// This file holds what package connect prints while it loads the kubeconfig and
// makes the first requests to the API server. A message whose name begins with
// Try is a hint below an error. Many of those errors are in kubectl's words,
// and so are not in the catalogue.
//
// In a hint, {command} is the current command, such as "hark watch", and {demo}
// is only the name of the program, to which the hint appends "demo".

// Notices that say what a slow start is waiting for. In WaitingForPlugin,
// {command} is that of the plugin.
var (
	WaitingForAnswer = message("waiting for an answer from {server}", "等待 {server} 响应")

	WaitingForPlugin = message(
		"waiting for the credential plugin {command}; it may need a login",
		"等待凭据插件 {command} 返回；它可能需要你登录")
	WaitingForPipe = message(
		"waiting for the end of the input from {file}",
		"等待 {file} 的输入结束")
)

// Errors and hints for a kubeconfig that is missing or unusable. {looked} lists
// the places that were searched: see ConfigPlaces. The size in LargeKubeconfig
// must be that of maxFileSize in package connect.
var (
	NoKubeconfig = message("no kubeconfig was found: {looked}", "找不到 kubeconfig：{looked}")

	TryKubeconfigOrDemo = message(
		"{command} --kubeconfig PATH, or without a cluster: {demo} demo",
		"{command} --kubeconfig PATH；没有集群时：{demo} demo")
	LargeKubeconfig = message(
		"the kubeconfig {file} has more than 16 MiB",
		"kubeconfig {file} 超过 16 MiB")
	TryKubeconfig = message("{command} --kubeconfig PATH", "{command} --kubeconfig PATH")

	LargeCertificate = message(
		"{file} is too large for a certificate or key",
		"{file} 太大，不是证书或私钥")
	TryContexts = message(
		"kubectl config get-contexts{flags}",
		"kubectl config get-contexts{flags}")

	TryCertificatePaths = message(
		"paths of files that exist, for --certificate-authority, --client-certificate and --client-key and for those in the kubeconfig",
		"检查 --certificate-authority、--client-certificate、--client-key 以及 kubeconfig 中的路径，文件必须存在")
	TryPathOfContents = message(
		"save the contents in a file, and give its path instead",
		"这里应为文件的路径：请先把内容存成文件，再指定它的路径")
)

// Hints for an invalid connection flag.
var (
	TryAsUser = message(
		"add --as USER: a group, UID or extra belongs to a user",
		"同时指定 --as USER：组、UID 和附加信息都属于某个用户")
	TryRequestTimeout = message("--request-timeout 5s", "--request-timeout 5s")
	TryProxy          = message("--proxy-url http://HOST:PORT", "--proxy-url http://HOST:PORT")
	TryServerURL      = message("--server https://HOST:PORT", "--server https://HOST:PORT")
)

// Errors and hints for a server that does not answer, is not trusted, or
// rejects the credentials.
var (
	NoAnswerInTime = message("no answer within {time}", "{time} 内没有响应")

	TryClusterInfoOrDemo = message(
		"kubectl cluster-info{flags}, to see whether the cluster runs and where; without a cluster: {demo} demo",
		"用 kubectl cluster-info{flags} 查看集群是否在运行、地址是什么；没有集群时：{demo} demo")
	TryCertificate = message(
		"--certificate-authority PATH, or the kubeconfig that belongs to this cluster",
		"--certificate-authority PATH，或换用这个集群的 kubeconfig")
	TryLogin = message(
		"kubectl auth whoami{flags}, then log in again or renew the token",
		"kubectl auth whoami{flags}，然后重新登录或更新令牌")
)

// Hints for a credential plugin that has failed. {plugin} is its command.
var (
	TryPluginLogin = message(
		"log in again: the credential plugin {plugin} has supplied no credentials",
		"重新登录：凭据插件 {plugin} 没能取得凭据")
	TryPluginPolicy = message(
		"if you trust the credential plugin {plugin}, allow it in {file} and restart hark; if it is allowed, log in again",
		"如果信任凭据插件 {plugin}，请在 {file} 中允许它，再重启 hark；如果已经允许，请重新登录")
	TryInstallPlugin = message(
		"install the credential plugin {plugin}, or correct its command in the kubeconfig",
		"安装凭据插件 {plugin}，或者改正 kubeconfig 里该插件的 command")
)

// ConfigPlaces translates the places in which hark looked for a kubeconfig. Each
// English text is searched for in kube.NoConfigError.Looked and replaced, so it
// must match the words of package kube exactly.
var ConfigPlaces = []Message{
	message(" (not set)", "（未设置）"),
	message(" (does not exist)", "（不存在）"),
	message(" (cannot be read)", "（无法读取）"),
	message(" (names no cluster)", "（没有写明集群）"),
	message(" (must be the path of a file, but looks like its contents)", "（应为文件的路径，但看起来是文件的内容）"),
	message("default file ", "默认文件 "),
	message("in-cluster service account (not in a pod)", "集群内的 service account（不在 Pod 中）"),
}

// Problems of the user's kuberc, which says which credential plugins may run.
var (
	BadKuberc = message(
		"cannot tell whether {file} allows the credential plugin: {reason}",
		"无法确定 {file} 是否允许运行凭据插件：{reason}")
	TryFixKuberc = message(
		"correct the file, or set KUBERC=off to allow any plugin",
		"修正该文件；或设置 KUBERC=off，允许任何插件")
	KubercFieldIgnored = message(
		"warning: ignored a part of {file}: {reason}",
		"警告：已忽略 {file} 的部分内容：{reason}")
)
