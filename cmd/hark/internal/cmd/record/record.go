// Package record implements "hark record" and "hark record show".
package record

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/cli/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/cli/recordfile"
	"github.com/gocampus/hark/cmd/hark/internal/cli/selection"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe/record"
)

type options struct {
	selection *selection.Flags
	file      *recordfile.Flags
}

// NewCommand is "hark record".
func NewCommand(env *cmdutil.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "record -o FILE TYPE[,TYPE...] [NAME...] [flags]",
		Short:   env.Say(text.RecordShort),
		Long:    env.Say(text.RecordLong),
		Example: env.Say(text.RecordExamples, "command", env.ProgramName),

		DisableFlagsInUseLine: true,
	}
	o := &options{selection: selection.AddFlags(env, cmd), file: recordfile.AddOutputFlag(env, cmd)}
	cmd.AddCommand(newShowCommand(env))
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return o.run(env, cmd, args) }
	return cmd
}

// run checks the flags and arguments, then records until ctx ends.
func (o *options) run(env *cmdutil.Env, cmd *cobra.Command, args []string) error {
	targets, err := o.selection.ParseArgs(args)
	if err != nil {
		return cmdutil.UsageError(err.Error(), env.TryHelp(cmd))
	}
	if err := o.file.Check(env, cmd); err != nil {
		return err
	}
	ctx, cancel, err := env.CommandContext(cmd, *o.selection.Limit)
	if err != nil {
		return err
	}
	defer cancel()
	cluster, err := selection.Connect(env, o.selection, targets)
	if err != nil {
		return err
	}
	defer cluster.Client.CloseIdle()
	found, err := cluster.AwaitTargets(ctx, false)
	if err != nil {
		return cmdutil.IgnoreEnd(ctx, cluster.FailIfTimeUp(err))
	}
	return cmdutil.IgnoreEnd(ctx, o.file.RecordDuring(ctx, env, cluster.Client, found, func(ctx context.Context, recorder *record.Recorder) error {
		kinds, _ := cluster.Describe(found)
		env.LogMessage(text.Recording, "kinds", kinds, "file", o.file.DisplayName())
		following := cluster.FollowOptions(recorder)
		following.JSON, following.HideManagedFields = true, !o.selection.ManagedFields
		following.Handle = func(kube.Kind, informer.Event) {}
		return cluster.Follow(ctx, following, cluster.FollowTargets(found, nil))
	}))
}
