// Package manifest implements "hark manifest".
package manifest

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/cmd/hark/internal/runner"
	"github.com/gocampus/hark/cmd/hark/internal/selection"
	"github.com/gocampus/hark/cmd/hark/internal/subcommand/run"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// options are the flags of "hark manifest" in addition to those of "hark
// run".
type options struct {
	run                *run.Options
	name, image        string
	replicas           int32
	allow, scriptPaths []string
	container          containerFlags
}

// notInPod are flags of "hark run" that make no sense in a Deployment, or that the
// manifest sets.
var notInPod = []string{
	"once", "for", "dry-run", "state", "retry-parked", "wait", "no-wait",
	"health", "leader-elect", "leader-elect-resource-name", "leader-elect-resource-namespace",
}

// defaultDashAddr can be reached by "kubectl port-forward", and not from other pods.
const defaultDashAddr = "127.0.0.1:8088"

// NewCommand returns the command "hark manifest".
func NewCommand(env *cmdutil.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "manifest TYPE[,TYPE...] --image IMAGE [flags] -- CMD [ARGS...]",
		Short:   env.Say(text.ManifestShort),
		Long:    env.Say(text.ManifestLong),
		Example: env.Say(text.ManifestExamples, "command", env.ProgramName),

		DisableFlagsInUseLine: true,
	}

	// A flag cannot be removed from a command, so those of "hark run" are
	// defined on a scratch command, and only the suitable ones are taken over.
	all := &cobra.Command{}
	f := &options{run: run.AddFlags(env, all)}
	all.Flags().VisitAll(func(flag *pflag.Flag) {
		if !slices.Contains(notInPod, flag.Name) {
			cmd.Flags().AddFlag(flag)
		}
	})

	cmd.Flags().StringVar(&f.name, "name", "", env.Pick(
		"`Name` of all objects; by default that of CMD and the first type",
		"所有对象的`名字`；默认由 CMD 和第一个资源类型组成"))
	cmd.Flags().StringVar(&f.image, "image", "", env.Pick(
		"`Image` that contains hark and CMD",
		"含有 hark 和 CMD 的`镜像`"))
	cmd.Flags().Int32Var(&f.replicas, "replicas", 2, env.Pick("`Number` of pods", "Pod 的`数量`"))
	cmd.Flags().StringArrayVar(&f.allow, "allow", nil, env.Pick(
		"Give CMD a permission, `VERBS=TYPE`, such as get,patch=deploy; can be repeated",
		"授予 CMD 权限：`VERBS=TYPE`，如 get,patch=deploy；可重复指定"))
	cmd.Flags().StringArrayVar(&f.scriptPaths, "script", nil, env.Pick(
		"Ship this `file` in a ConfigMap, into the working directory of CMD; can be repeated",
		"通过 ConfigMap 把此`文件`放入 CMD 的工作目录；可重复指定"))
	cmdutil.CompletePaths(cmd, "script")
	f.container.add(env, cmd)

	// Two of the inherited flags mean something else for a pod.
	f.run.Dash.Addr = defaultDashAddr
	cmd.Flags().Lookup("dash").DefValue = defaultDashAddr
	cmd.Flags().Lookup("dash").Usage = env.Pick(
		"Serve the dashboard at this `address` in each pod; off serves none",
		"每个 Pod 在此`地址`提供仪表盘；off 表示不提供")
	cmd.Flags().Lookup("namespace").Usage = env.Pick(
		"`Namespaces` to watch; the pods run in the alphabetically first. By default that of the context",
		"要监听的`命名空间`，Pod 部署在按字母排序的第一个里；默认用 context 中的")

	cmd.ValidArgsFunction = all.ValidArgsFunction
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return printManifest(env, cmd, f, args)
	}
	return cmd
}

// printManifest prints the objects that run a program in the cluster.
func printManifest(env *cmdutil.Env, cmd *cobra.Command, f *options, args []string) error {
	// Check the command line as "hark run" does, so that a mistake shows now and
	// not when the pod starts.
	f.run.Replicas.Elect = true
	f.run.Selection.NoWait = true
	f.run.Selection.NamespaceIsHome = true
	targets, program, err := f.run.ParseArgs(env, cmd, args)
	if err != nil {
		return err
	}
	if _, err := f.run.Program.EngineOptions(cmd); err != nil {
		return cmdutil.AsUsageError(env, cmd, err)
	}
	command := hook.Command{Path: program[0], Args: program[1:]}
	if err := runner.CheckPlaceholders(env, cmd, f.run.Program, command); err != nil {
		return err
	}

	if f.image == "" {
		return cmdutil.UsageError(env.Say(text.NoImage), env.TryHelp(cmd))
	}
	if f.replicas < 1 {
		return cmdutil.UsageError(
			fmt.Sprintf("--replicas must be at least 1, not %d", f.replicas), env.TryHelp(cmd))
	}

	// Without --name, the objects are named after the program.
	base, named := command.ProgramName()
	job := run.Slug(strings.TrimSuffix(base, filepath.Ext(base)))
	if f.name == "" && (!named || job == "") {
		return cmdutil.UsageError(env.Say(text.NoName, "program", base), env.TryHelp(cmd))
	}
	if wrong := validation.IsDNS1123Label(f.name); f.name != "" && len(wrong) > 0 {
		return cmdutil.UsageError(
			fmt.Sprintf("--name %q: %s", f.name, strings.Join(wrong, ", ")), env.TryHelp(cmd))
	}

	m := manifestBuilder{options: f, grants: make([]grant, len(f.allow))}
	for i, value := range f.allow {
		m.grants[i], err = parseGrant(env, value)
		if err != nil {
			return cmdutil.AsUsageError(env, cmd, err)
		}
	}
	m.scripts, err = readScripts(env, f.scriptPaths, program)
	if err != nil {
		return cmdutil.AsUsageError(env, cmd, err)
	}
	m.settings, err = f.container.parse(env)
	if err != nil {
		return cmdutil.AsUsageError(env, cmd, err)
	}
	m.dashPort, err = parseDashPort(env, f.run.Dash.Addr)
	if err != nil {
		return cmdutil.AsUsageError(env, cmd, err)
	}

	// RBAC rules need the group and resource of each type, which the server
	// knows.
	cluster, err := selection.Connect(env, f.run.Selection, targets)
	if err != nil {
		return err
	}
	defer cluster.Client.CloseIdle()
	primary, err := cluster.ResolveTargets(cmd.Context())
	if err != nil {
		return err
	}
	if err := m.resolveGrants(cmd.Context(), env, cluster, primary); err != nil {
		return err
	}

	if f.name == "" {
		name := job + "-" + primary[0].Kind.GVR.Resource
		f.name = strings.TrimRight(name[:min(len(name), validation.DNS1123LabelMaxLength)], "-")
	}
	m.namespace = cluster.DefaultNamespace
	m.labels = map[string]string{"app.kubernetes.io/name": f.name}

	documents, err := m.yamlDocuments(env, f.podArguments(cmd, args[:cmd.ArgsLenAtDash()], program))
	if err != nil {
		return err
	}
	if _, err := env.Stdout.Write(documents); err != nil {
		return err
	}

	// The YAML has the same advice, but nobody reads a comment that is piped to
	// kubectl.
	env.Log(m.accessAdvice(env))
	return nil
}

// parseDashPort returns the port of --dash, or 0 if the dashboard is off.
func parseDashPort(env *cmdutil.Env, addr string) (int, error) {
	if addr == "" || addr == "off" {
		return 0, nil
	}

	// After an error the port is empty, which Atoi rejects.
	_, digits, _ := net.SplitHostPort(addr)
	port, err := strconv.Atoi(digits)
	if err != nil || len(validation.IsValidPortNum(port)) > 0 {
		return 0, errors.New(env.Say(text.BadPodDashAddr, "addr", addr))
	}
	return port, nil
}
