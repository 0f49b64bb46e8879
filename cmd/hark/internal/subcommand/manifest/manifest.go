// Package manifest implements "hark manifest". The command "hark run" watches
// objects, and runs a program of the user for each one that changes. "hark
// manifest" takes the same command line, and prints the YAML that runs it in a
// cluster: a Deployment with leader election, and the RBAC objects for its
// permissions.
//
// The command only reads from the cluster. The user applies the output.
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

// options holds the flags of "hark manifest".
type options struct {
	// run holds the flags of "hark run", most of which are passed on to the pod.
	run *run.Options

	// The other flags only shape the manifest.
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

// NewCommand returns the command "hark manifest".
func NewCommand(env *cmdutil.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "manifest TYPE[,TYPE...] --image IMAGE [flags] -- CMD [ARGS...]",
		Short:   env.Say(text.ManifestShort),
		Long:    env.Say(text.ManifestLong),
		Example: env.Say(text.ManifestExamples, "command", env.ProgramName),

		DisableFlagsInUseLine: true,
	}

	o := &options{}
	o.addRunFlags(env, cmd)
	o.addOwnFlags(env, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return printManifest(env, cmd, o, args)
	}
	return cmd
}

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

// addOwnFlags adds to cmd the flags that "hark run" lacks. Each must also be
// listed in manifestOnlyFlags, or it would be passed on to the pod.
func (o *options) addOwnFlags(env *cmdutil.Env, cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.name, "name", "", env.Pick(
		"`Name` of all objects; by default that of CMD and the first type",
		"所有对象的`名字`；默认由 CMD 和第一个资源类型组成"))
	cmd.Flags().StringVar(&o.image, "image", "", env.Pick(
		"`Image` that contains hark and CMD",
		"含有 hark 和 CMD 的`镜像`"))
	cmd.Flags().Int32Var(&o.replicas, "replicas", 2, env.Pick("`Number` of pods", "Pod 的`数量`"))
	cmd.Flags().StringArrayVar(&o.allow, "allow", nil, env.Pick(
		"Give CMD a permission, `VERBS=TYPE`, such as get,patch=deploy; can be repeated",
		"授予 CMD 权限：`VERBS=TYPE`，如 get,patch=deploy；可重复指定"))
	cmd.Flags().BoolVar(&o.grantsEverywhere, "grant-all-namespaces", false, env.Pick(
		"With --namespace-selector, grant the permissions in all namespaces, not only in those that match now",
		"使用 --namespace-selector 时，在所有命名空间授予权限，而不只是当前匹配的那些"))
	cmd.Flags().StringArrayVar(&o.scriptPaths, "script", nil, env.Pick(
		"Ship this `file` in a ConfigMap, into the working directory of CMD; can be repeated",
		"通过 ConfigMap 把此`文件`放入 CMD 的工作目录；可重复指定"))
	cmdutil.CompletePaths(cmd, "script")
	o.container.add(env, cmd)
}

// printManifest runs the command. It writes the manifest to stdout, and advice
// on how to reach the pods to stderr. args holds the types to watch and, after
// "--", the user's program with its arguments.
func printManifest(env *cmdutil.Env, cmd *cobra.Command, o *options, args []string) error {
	// Check the command line before connecting to the cluster.
	targets, program, err := o.parseRunArgs(env, cmd, args)
	if err != nil {
		return err
	}
	if err := o.checkOwnFlags(env, cmd, program); err != nil {
		return err
	}
	builder, err := newManifestBuilder(env, o, program)
	if err != nil {
		return cmdutil.AsUsageError(env, cmd, err)
	}

	// RBAC rules need the group and resource of each type, which only the
	// server knows. The primary types are those for whose objects the program
	// runs, unlike those of --related.
	cluster, err := selection.Connect(cmd.Context(), env, o.run.Selection, targets)
	if err != nil {
		return err
	}
	defer cluster.Client.CloseIdle()
	primary, err := cluster.ResolveTargets(cmd.Context())
	if err != nil {
		return err
	}
	if err := builder.resolveGrants(cmd.Context(), env, cluster, primary); err != nil {
		return err
	}

	if o.name == "" {
		o.name = defaultName(program, primary[0].Kind.GVR.Resource)
	}
	if err := builder.inspectCluster(cmd.Context(), env, cluster); err != nil {
		return err
	}

	// The pods get the types as the user wrote them. parseRunArgs has made sure
	// that there is a "--".
	types := args[:cmd.ArgsLenAtDash()]
	documents, err := builder.yamlDocuments(env, o.podArguments(cmd, types, program))
	if err != nil {
		return err
	}
	if _, err := env.Stdout.Write(documents); err != nil {
		return err
	}

	// The YAML contains the same advice, but nobody reads a comment that is
	// piped to kubectl.
	env.Log(builder.bindingAdvice(env) + builder.accessAdvice(env))
	return nil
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
		return usageError(fmt.Sprintf("--replicas must be at least 1, not %d", o.replicas))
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
	if problems := validation.IsDNS1123Label(o.name); len(problems) > 0 {
		return usageError(fmt.Sprintf("--name %q: %s", o.name, strings.Join(problems, ", ")))
	}
	return nil
}

// defaultName returns the default of --name, such as "notify-pods" for the
// program ./notify.sh and the resource pods.
func defaultName(program []string, resource string) string {
	// checkOwnFlags has made sure that the program has a usable name.
	file, _ := commandOf(program).ProgramName()
	name := slugOf(file) + "-" + resource

	// A DNS label has a limited length, and must not end with a dash.
	name = name[:min(len(name), validation.DNS1123LabelMaxLength)]
	return strings.TrimRight(name, "-")
}

// slugOf converts a file name, without its extension, for use in an object name.
func slugOf(file string) string {
	return run.Slug(strings.TrimSuffix(file, filepath.Ext(file)))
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
