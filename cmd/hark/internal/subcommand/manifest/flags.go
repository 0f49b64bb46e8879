package manifest

import (
	"errors"
	"net"
	"slices"
	"strconv"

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

// This file defines the flags of "hark manifest", and checks them as far as that is
// possible without the cluster.

// options holds the flags of "hark manifest".
type options struct {
	// run holds the flags of "hark run", most of which are passed on to the pod.
	run *run.Options

	// own holds the flags that only shape the manifest, and that "hark run" would
	// reject. The fields below have their values.
	own *pflag.FlagSet

	name        string   // --name; if that is "", printManifest sets it
	image       string   // --image
	replicas    int32    // --replicas
	allow       []string // --allow
	scriptPaths []string // --script
	container   containerFlags

	grantsEverywhere bool // --grant-all-namespaces
}

// notInPod lists the flags of "hark run" that this command does not accept. The
// names must be those that run.AddFlags defines.
var notInPod = []string{
	// These make no sense in a Deployment.
	"once", "for", "dry-run", "state", "retry-parked", "wait", "no-wait",
	// The manifest sets these itself, or needs their defaults.
	"health", "leader-elect", "leader-elect-resource-name", "leader-elect-resource-namespace",
}

// defaultDashAddr is where a pod serves its dashboard. It can be reached by
// "kubectl port-forward", but not from other pods.
const defaultDashAddr = "127.0.0.1:8088"

// addRunFlags adds to cmd the flags of "hark run" that suit a pod.
func (o *options) addRunFlags(env *cmdutil.Env, cmd *cobra.Command) {
	// A flag cannot be removed from a command, so those of "hark run" are
	// defined on a scratch command, and only the suitable ones are taken over.
	scratch := &cobra.Command{}
	o.run = run.AddFlags(env, scratch)
	scratch.Flags().VisitAll(func(flag *pflag.Flag) {
		if !slices.Contains(notInPod, flag.Name) {
			cmd.Flags().AddFlag(flag)
		}
	})
	cmd.ValidArgsFunction = scratch.ValidArgsFunction

	// Two of the inherited flags differ from those of "hark run": --dash has
	// another default, and --namespace also says where the pods run.
	o.run.Dash.Addr = defaultDashAddr
	cmd.Flags().Lookup("dash").DefValue = defaultDashAddr
	cmd.Flags().Lookup("dash").Usage = env.Pick(
		"Serve the dashboard at this `address` in each pod; off serves none",
		"每个 Pod 在此`地址`提供仪表盘；off 表示不提供")
	cmd.Flags().Lookup("namespace").Usage = env.Pick(
		"`Namespaces` to watch; the pods run in the alphabetically first. By default that of the context",
		"要监听的`命名空间`，Pod 部署在按字母排序的第一个里；默认用 context 中的")
}

// addOwnFlags adds to cmd the flags that "hark run" lacks.
func (o *options) addOwnFlags(env *cmdutil.Env, cmd *cobra.Command) {
	o.own = pflag.NewFlagSet("manifest", pflag.ContinueOnError)
	o.own.StringVar(&o.name, "name", "", env.Pick(
		"`Name` of all objects; by default that of CMD and the first type",
		"所有对象的`名字`；默认由 CMD 和第一个资源类型组成"))
	o.own.StringVar(&o.image, "image", "", env.Pick(
		"`Image` that contains hark and CMD",
		"含有 hark 和 CMD 的`镜像`"))
	o.own.Int32Var(&o.replicas, "replicas", 2, env.Pick("`Number` of pods", "Pod 的`数量`"))
	o.own.StringArrayVar(&o.allow, "allow", nil, env.Pick(
		"Give CMD a permission, `VERBS=TYPE`, such as get,patch=deploy; can be repeated",
		"授予 CMD 权限：`VERBS=TYPE`，如 get,patch=deploy；可重复指定"))
	o.own.BoolVar(&o.grantsEverywhere, "grant-all-namespaces", false, env.Pick(
		"With --namespace-selector, grant the permissions in all namespaces, not only in those that match now",
		"使用 --namespace-selector 时，在所有命名空间授予权限，而不只是当前匹配的那些"))
	o.own.StringArrayVar(&o.scriptPaths, "script", nil, env.Pick(
		"Ship this `file` in a ConfigMap, into the working directory of CMD; can be repeated",
		"通过 ConfigMap 把此`文件`放入 CMD 的工作目录；可重复指定"))
	o.container.add(env, o.own)

	cmd.Flags().AddFlagSet(o.own)
	cmdutil.CompletePaths(cmd, "script")
}

// parseRunArgs parses and checks the command line as "hark run" does, so that a
// mistake shows now and not when the pod starts. It returns the types to watch,
// and the program with its arguments.
func (o *options) parseRunArgs(
	env *cmdutil.Env, cmd *cobra.Command, args []string,
) (targets []selection.Target, program []string, err error) {
	o.run.Replicas.Elect = true            // the pods always elect a leader
	o.run.Selection.NoWait = true          // fail for a missing type, do not wait for it
	o.run.Selection.NamespaceIsHome = true // --namespace also says where the pods run

	targets, program, err = o.run.ParseArgs(env, cmd, args)
	if err != nil {
		return nil, nil, err
	}

	// The options of the engine are built only because that validates flags
	// such as --workers.
	if _, err := o.run.Program.EngineOptions(cmd); err != nil {
		return nil, nil, cmdutil.AsUsageError(env, cmd, err)
	}
	if err := runner.CheckPlaceholders(env, cmd, o.run.Program, commandOf(program)); err != nil {
		return nil, nil, err
	}
	return targets, program, nil
}

// checkOwnFlags checks --image, --replicas, --grant-all-namespaces and --name.
func (o *options) checkOwnFlags(env *cmdutil.Env, cmd *cobra.Command, program []string) error {
	usageError := func(problem string) error {
		return cmdutil.UsageError(problem, env.TryHelp(cmd))
	}
	if o.image == "" {
		return usageError(env.Say(text.ImageFlagMissing))
	}
	if o.replicas < 1 {
		return usageError(env.Say(text.BadReplicas, "value", strconv.Itoa(int(o.replicas))))
	}
	if o.grantsEverywhere && o.run.Selection.NamespaceSelector() == "" {
		return usageError(env.Say(text.GrantNeedsSelector))
	}

	// Without --name, the objects are named after the program. That needs a
	// name that says what the job is, which sync.py does and kubectl does not.
	if o.name == "" {
		file, isNamed := commandOf(program).ProgramName()
		if !isNamed || slugOf(file) == "" {
			return usageError(env.Say(text.NameFlagMissing, "program", file))
		}
		return nil
	}
	if len(validation.IsDNS1123Label(o.name)) > 0 {
		return usageError(env.Say(text.BadManifestName, "value", strconv.Quote(o.name)))
	}
	return nil
}

// commandOf converts the words after "--", of which there must be at least one.
func commandOf(program []string) hook.Command {
	return hook.Command{Path: program[0], Args: program[1:]}
}

// parseDashPort returns the port of --dash, or 0 if the dashboard is off. It
// rejects an address with the port 0, because the user could not know which
// port to forward.
func parseDashPort(env *cmdutil.Env, addr string) (int, error) {
	if addr == "" || addr == "off" {
		return 0, nil
	}

	// If SplitHostPort fails, digits is empty, which Atoi rejects.
	_, digits, _ := net.SplitHostPort(addr)
	port, err := strconv.Atoi(digits)
	if err != nil || len(validation.IsValidPortNum(port)) > 0 {
		return 0, errors.New(env.Say(text.BadPodDashAddr, "addr", addr))
	}
	return port, nil
}
