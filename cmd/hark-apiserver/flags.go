package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/gocampus/hark/internal/program/console"
)

const tryHelp = "hark-apiserver --help"

// newFlagSet returns the flags of all commands.
func (s *session) newFlagSet() *pflag.FlagSet {
	flags := pflag.NewFlagSet("hark-apiserver", pflag.ContinueOnError)
	flags.BoolP("help", "h", false, s.localize("Show this help", "显示帮助"))
	flags.StringVar(&s.lang, "lang", s.lang, s.localize("Language: en or zh; by default from LC_ALL, LC_MESSAGES or LANG", "语言：en 或 zh；默认由 LC_ALL、LC_MESSAGES 或 LANG 决定"))
	flags.Lookup("lang").DefValue = ""
	return flags
}

// parseFlags parses arguments, which must be flags and the words of the command. It returns
// pflag.ErrHelp if it has printed the help.
func (s *session) parseFlags(flags *pflag.FlagSet, args []string, command, help string) error {
	if err := flags.Parse(args); err != nil {
		return usageError(err.Error(), tryHelp)
	}
	if wanted, _ := flags.GetBool("help"); wanted {
		usages := strings.ReplaceAll(flags.FlagUsages(), "(default ", s.localize("(default ", "(默认 "))
		_, err := fmt.Fprintf(s.out, "%s\n\n%s\n%s", help, s.localize("Flags:", "选项："), usages)
		return cmp.Or(err, pflag.ErrHelp)
	}
	if s.lang != "" && console.Language(s.lang) == "" {
		return usageError(s.localize("--lang must be en or zh, not %v", "--lang 只能是 en 或 zh，不能是 %v", s.lang), tryHelp)
	}
	if given := strings.Join(flags.Args(), " "); given != command {
		return usageError(s.localize("unknown command %q", "未知的命令 %q", given), "hark-apiserver "+cmp.Or(command, "--help"))
	}
	return nil
}

// serverFlags are the flags of the server.
type serverFlags struct {
	addr, kubeconfig, format string
	anyAddress, story        bool
	load                     []string
	limit                    time.Duration
}

// runServer serves until ctx ends, the time of --for is up, or the output loses its reader.
func (s *session) runServer(ctx context.Context, args []string) error {
	f, flags := &serverFlags{}, s.newFlagSet()
	flags.StringVar(&f.addr, "addr", "127.0.0.1:0", s.localize("Address to listen on; port 0 takes a free port", "监听的地址，HOST:PORT；端口 0 表示任选空闲端口"))
	flags.BoolVar(&f.anyAddress, "unsafe-any-address", false, s.localize("Allow an --addr that other machines can reach", "允许其他机器可达的 --addr"))
	flags.StringVar(&f.kubeconfig, "kubeconfig-out", "", s.localize("Write the kubeconfig to this file, and remove it at the end; by default a temporary file", "把 kubeconfig 写入此文件，结束时删除；默认写入临时文件"))
	flags.StringArrayVar(&f.load, "load", nil, s.localize("File of initial objects, YAML or JSON; - for standard input; may be repeated", "预先载入的对象：YAML 或 JSON 文件，- 表示标准输入；可重复"))
	flags.BoolVar(&f.story, "story", false, s.localize("Simulate scheduler, kubelets and some controllers: pods run, Deployments have pods", "模拟调度器、kubelet 和部分控制器：Pod 会运行，Deployment 会有 Pod"))
	flags.StringVarP(&f.format, "output", "o", "text", s.localize("Output format: text or json", "输出格式：text 或 json"))
	flags.DurationVar(&f.limit, "for", 0, s.localize("End this long after the start, such as 25s or 10m; 0 means never", "运行多久后结束，如 25s、10m；0 表示直到 Ctrl+C"))
	if err := s.parseFlags(flags, args, "", s.serverHelp()); err != nil {
		return err
	}
	if err := s.checkFlags(f); err != nil {
		return err
	}
	ctx, stop := console.WhileRead(ctx, s.out)
	defer stop()
	if err := s.serve(ctx, f); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// checkFlags checks the flags, and resolves the host name of the address.
func (s *session) checkFlags(f *serverFlags) error {
	switch stdin := slices.Index(f.load, standardInput); {
	case f.format != "text" && f.format != "json":
		return usageError(s.localize("--output must be text or json, not %v", "--output 只能是 text 或 json，不能是 %v", f.format), tryHelp)
	case f.limit < 0:
		return usageError(s.localize("--for must not be negative: %v", "--for 不能是负数：%v", f.limit), tryHelp)
	case slices.Contains(f.load[stdin+1:], standardInput):
		return usageError(s.localize("--load - can be given once", "--load - 只能用一次"), tryHelp)
	}
	addr, err := net.ResolveTCPAddr("tcp", f.addr)
	if err != nil {
		return usageError(s.localize("--addr must be HOST:PORT, such as 127.0.0.1:8001: %v", "--addr 必须是 HOST:PORT，如 127.0.0.1:8001：%v", err), tryHelp)
	}
	if !addr.IP.IsLoopback() && !f.anyAddress {
		try := s.localize("hark-apiserver --addr %v, or add --unsafe-any-address", "hark-apiserver --addr %v；或加上 --unsafe-any-address", fmt.Sprint("127.0.0.1:", addr.Port))
		return usageError(s.localize("--addr %v can be reached from other machines, and this server is made for tests", "--addr %v 可从其他机器访问，而本服务器只供测试使用", f.addr), try)
	}
	f.addr = addr.String()
	return nil
}

func (s *session) serverHelp() string {
	return s.localize(`Run a Kubernetes API server in memory, for tests and experiments with kubectl or any
other client. It starts within a second and needs no other programs. Its objects are
lost when it ends.

Defaults, validation, permissions, admission and webhooks are Kubernetes' own code.
--load is for dumps: it checks only CustomResourceDefinitions, and assigns no cluster IPs,
node ports or selectors of Jobs. Use kubectl apply for manifests that need these.

The server listens only on this machine, over HTTPS. Requests need the token from the
kubeconfig, which only you can read. When the server is ready it prints a line, or with
-o json a document with its URL and the path of the kubeconfig. If stdout is a pipe, the
server ends with the reader of the pipe. --kubeconfig-out replaces an existing file only
if it is empty or was written by hark.

Without --story, pods stay Pending and Deployments have no pods, as with a real API
server that runs alone. --story schedules and starts pods, and simulates the controllers
of Deployments, ReplicaSets, StatefulSets, Jobs, disruption budgets and namespaces, and the
garbage collector. Claims become Bound. It does not simulate DaemonSets, CronJobs, endpoints,
volumes, quotas or autoscalers. No container runs, so there are no logs.

Examples:
  # Until Ctrl+C, with a simulated scheduler and kubelets
  hark-apiserver --story
  # With initial objects, at a fixed port
  hark-apiserver --load objects.yaml --addr 127.0.0.1:8001
  # Run a script when the server is ready; the server ends with the script
  hark-apiserver -o json | { read -r ready; ./script "$ready"; }
  # Test an operator; see hark-apiserver envtest --help
  KUBEBUILDER_ASSETS=$(hark-apiserver envtest path) go test ./...`,
		`在内存中运行一个 Kubernetes API server，可用 kubectl 和任何语言的客户端做测试和实验。
一秒内就绪，无需其他程序。对象只在内存中，进程结束后丢失。

默认值、校验、权限、准入和 webhook 都使用 Kubernetes 自己的代码。
--load 适合载入导出的对象：它只检查 CustomResourceDefinition，不分配 ClusterIP 和节点端口，
也不生成 Job 的 selector。需要这些的清单请用 kubectl apply。

它只监听本机，使用 HTTPS。访问需要 kubeconfig 里的令牌，该文件只有你能读取。
就绪后在 stdout 输出一行；用 -o json 时是一个 JSON 文档，含 URL 和 kubeconfig 路径。
stdout 是管道时，读取方结束，API server 随之结束。
--kubeconfig-out 指定的文件若已存在，仅当它是空文件或由 hark 写出时才会被替换。

不加 --story 时不会自动发生任何事，与单独运行的真实 API server 相同：
Pod 一直是 Pending，Deployment 没有 Pod。
--story 会调度并启动 Pod，模拟 Deployment、ReplicaSet、StatefulSet、Job、PodDisruptionBudget、
Namespace 的控制器和垃圾回收。PVC 会变为 Bound。
它不模拟 DaemonSet、CronJob、Endpoints、存储卷、配额和自动扩缩容。
容器不会真正运行，所以没有日志。

示例：
  # 直到 Ctrl+C，并模拟调度器和 kubelet
  hark-apiserver --story
  # 预先载入对象，使用固定端口
  hark-apiserver --load objects.yaml --addr 127.0.0.1:8001
  # API server 就绪后运行脚本，脚本结束则它也结束
  hark-apiserver -o json | { read -r ready; ./script "$ready"; }
  # 测试 operator，详见 hark-apiserver envtest --help
  KUBEBUILDER_ASSETS=$(hark-apiserver envtest path) go test ./...`)
}
