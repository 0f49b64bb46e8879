// Package run implements "hark run".
package run

import (
	"cmp"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/dashserver"
	"github.com/gocampus/hark/cmd/hark/internal/runner"
	"github.com/gocampus/hark/cmd/hark/internal/selection"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// Options are the flags of "hark run".
type Options struct {
	Selection *selection.Flags
	Program   *runner.Flags
	Dash      *dashserver.Flags
	Replicas  ReplicaFlags
	Finalizer string
	health    string

	formerFinalizers []string
	allowStale       bool

	relatedArgs  []string
	optionalArgs []string
	related      map[Related][]selection.Target // set by ParseArgs
}

// NewCommand returns the command "hark run".
func NewCommand(env *cmdutil.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "run TYPE[,TYPE...] [flags] -- CMD [ARGS...]",
		Short: env.Say(text.RunShort),
		Long: env.Say(text.RunLong,
			"namespace", "{namespace}", "name", "{name}", "kind", "{kind}"),
		Example: env.Say(text.RunExamples,
			"command", env.ProgramName, "namespace", "{namespace}", "name", "{name}"),
		DisableFlagsInUseLine: true,
	}
	f := AddFlags(env, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return f.run(env, cmd, args) }
	return cmd
}

// AddFlags adds all flags of "hark run" to a command.
func AddFlags(env *cmdutil.Env, cmd *cobra.Command) *Options {
	f := &Options{
		Selection: selection.AddFlags(env, cmd),
		Program:   &runner.Flags{},
		Dash:      dashserver.AddFlags(env, cmd, "", false),
	}

	cmd.Flags().StringVar(&f.health, "health", "", env.Pick(
		"Serve /healthz, /readyz and /metrics at this `address`, such as :8080; hark is ready when all objects are known",
		"在此`地址`（如 :8080）提供 /healthz、/readyz 和 /metrics；列出全部对象后即为就绪"))

	cmd.Flags().StringArrayVar(&f.relatedArgs, "related", nil, env.Pick(
		"Give CMD further objects, and run it when they change: `RELATION=TYPE`; RELATION is owned, referenced, namespace or all; can be repeated",
		"把关联对象一并传给 CMD，它们变化时也会运行：`RELATION=TYPE`；RELATION 为 owned、referenced、namespace 或 all；可重复指定"))
	cmd.Flags().StringArrayVar(&f.optionalArgs, "related-optional", nil, env.Pick(
		"Like --related for a type that the server may lack: `RELATION=PLURAL.GROUP`; its list is then null; can be repeated",
		"同 --related，但 API server 可以没有该类型：`RELATION=PLURAL.GROUP`；没有时其列表为 null；可重复指定"))
	relations := cobra.FixedCompletions([]string{"owned=", "referenced=", "namespace=", "all="},
		cobra.ShellCompDirectiveNoSpace|cobra.ShellCompDirectiveNoFileComp)
	cmdutil.CompleteFlag(cmd, "related", relations)
	cmdutil.CompleteFlag(cmd, "related-optional", relations)

	cmd.Flags().StringVar(&f.Finalizer, "finalizer", "", env.Pick(
		"Keep each object until CMD has handled its deletion, with a finalizer of this `name`",
		"给对象加上此`名字`的 finalizer，CMD 清理成功后对象才会被删除"))
	cmd.Flags().StringArrayVar(&f.formerFinalizers, "former-finalizer", nil, env.Pick(
		"Earlier `name` of --finalizer: hark replaces it, and cleans up its objects too; can be repeated",
		"--finalizer 以前用过的`名字`；hark 会替换它，并照常清理带有它的对象；可重复指定"))
	cmd.Flags().BoolVar(&f.allowStale, "allow-stale", false, env.Pick(
		"Go on running CMD with old objects while a watch keeps failing; by default runs wait after 40s",
		"监听持续失败时，继续用旧数据运行 CMD；默认在失败 40s 后暂缓运行"))

	f.Selection.ByKey = true
	f.Program.AddTo(env, cmd)
	f.Replicas.add(env, cmd)

	types := cmd.ValidArgsFunction
	cmd.ValidArgsFunction = func(
		cmd *cobra.Command, args []string, typed string,
	) ([]string, cobra.ShellCompDirective) {
		// After "--" the shell completes commands and files. cobra removes it
		// from args.
		if slices.Contains(env.Arguments, "--") && typed != "--" {
			return nil, cobra.ShellCompDirectiveDefault
		}
		return types(cmd, args, typed)
	}
	return f
}

// ParseArgs checks the arguments and the flags about the cluster. It returns
// the targets and the words after "--", or a usage error.
func (f *Options) ParseArgs(
	env *cmdutil.Env, cmd *cobra.Command, args []string,
) (targets []selection.Target, program []string, err error) {
	dash := cmd.ArgsLenAtDash()
	if dash < 0 || dash == len(args) {
		return nil, nil, runner.NoProgramError(env, cmd)
	}

	targets, err = f.Selection.ParseArgs(args[:dash])
	if err != nil {
		return nil, nil, cmdutil.UsageError(err.Error(), env.TryHelp(cmd))
	}
	return targets, args[dash:], cmp.Or(f.checkFinalizer(env, cmd), f.parseRelated(env, cmd),
		f.Replicas.check(env, cmd))
}

// run checks the flags and arguments, then runs the program until the command's
// context ends.
func (f *Options) run(env *cmdutil.Env, cmd *cobra.Command, args []string) error {
	targets, program, err := f.ParseArgs(env, cmd, args)
	if err != nil {
		return err
	}

	// Read NoWait before --once sets it: only an explicit --no-wait keeps
	// forbidden namespaces from being skipped.
	c := &clusterSource{env: env, flags: f, skipsForbiddenNamespaces: !f.Selection.NoWait}
	if f.Program.Once && !f.Selection.Wait {
		f.Selection.NoWait = true
	}
	f.Selection.ListOnly = f.Program.Once

	c.runner, err = runner.New(env, cmd, f.Program, program)
	if err != nil {
		return err
	}
	defer c.runner.Unlock()

	c.runner.Options.ManagedFields = f.Selection.ManagedFields
	c.runner.Options.Relations = f.relations()
	c.runner.Options.WaitsForNamespaces = f.Selection.Wait

	// A dry run must not patch objects, so it gets no finalizer.
	if !f.Program.DryRun {
		c.runner.Options.Finalizer = f.Finalizer
		c.runner.Options.FormerFinalizers = f.formerFinalizers
	}
	c.runner.KillAfter = f.Replicas.killAfter(c.runner.KillAfter)

	ctx, cancel, err := env.CommandContext(cmd, *f.Selection.Limit)
	if err != nil {
		return err
	}
	defer cancel()

	c.board, err = dashserver.Start(env, cmd, f.Dash,
		"hark run "+filepath.Base(c.runner.Command.Path))
	if err != nil {
		return err
	}
	defer c.board.Close()

	stop, err := c.serveHealth()
	if err != nil {
		return err
	}
	defer stop()

	c.cluster, err = selection.Connect(env, f.Selection, targets)
	if err != nil {
		return err
	}
	defer c.cluster.Client.CloseIdle()
	c.cluster.Scope.ByShards = f.Replicas.Options.DivideCache

	return cmdutil.IgnoreEnd(ctx, c.run(ctx))
}
