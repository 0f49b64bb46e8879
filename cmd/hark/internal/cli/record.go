package cli

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/redact"
)

// recordFlags holds the flags for recording: -o of "hark record", or --record of
// other commands.
type recordFlags struct {
	path   string
	redact []string
	own    bool // -o, which is needed

}

// addRecordFlag adds --record and its companions to a command that also does
// something else.
func addRecordFlag(cmd *cobra.Command) *recordFlags {
	f := &recordFlags{}
	cmd.Flags().StringVar(&f.path, "record", "", "")
	completePaths(cmd, "record")
	f.add(cmd)
	return f
}

func (f *recordFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringArrayVar(&f.redact, "redact", nil, "")
}

// newRecord is "hark record".
func newRecord(s *session) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "record -o FILE TYPE[,TYPE...] [NAME...] [flags]",
		Short:   s.say(text.RecordShort),
		Long:    s.say(text.RecordLong),
		Example: s.say(text.RecordExamples, "command", s.command),

		DisableFlagsInUseLine: true,
	}
	f := &recordFlags{own: true}
	w := newWatchFlags(s, cmd)
	w.recording = f
	flags := cmd.Flags()
	flags.StringVarP(&f.path, "output", "o", "", "")
	f.add(cmd)
	flags.BoolVar(&w.managedFields, "show-managed-fields", false, "")
	annotate(cmd, "output", valueWords, "FILE|-")
	completePaths(cmd, "output")
	cmd.AddCommand(newRecordShow(s))
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return s.record(cmd, w, args) }
	return cmd
}

// record checks the flags and arguments, then records until ctx ends.
func (s *session) record(cmd *cobra.Command, w *watchFlags, args []string) error {
	targets, err := w.targets(args)
	if err != nil {
		return usageError(err.Error(), s.tryHelp(cmd))
	}
	if err := w.recording.check(s, cmd); err != nil {
		return err
	}
	ctx, cancel, err := s.limited(cmd, *w.limit)
	if err != nil {
		return err
	}
	defer cancel()
	plan := &watchPlan{session: s, flags: w, targets: targets, recording: w.recording, recordOnly: true}
	return s.ended(ctx, plan.run(ctx))
}

// check rejects flags that cannot be combined.
func (f *recordFlags) check(s *session, cmd *cobra.Command) error {
	wrong := func(m text.Message, pairs ...string) error {
		return usageError(s.say(m, pairs...), s.tryHelp(cmd))
	}
	switch {
	case f.path == "" && !f.own && len(f.redact) > 0:
		return wrong(text.OnlyWithRecord, "flag", "redact")
	case f.path == "" && f.own:
		return wrong(text.NeedsFile)
	case f.path == standardOutput && !f.own:
		return wrong(text.StdoutTaken)
	case f.path == standardOutput && isTerminal(s.Out):
		return wrong(text.NotOnTerminal)
	}
	for _, path := range f.redact {
		if _, err := redact.ParsePath(path); err != nil {
			return usageError("--redact: "+err.Error(), s.tryHelp(cmd))
		}
	}
	return nil
}

// standardOutput is the file name for standard output.
const standardOutput = "-"

// said returns the name of the file for messages.
func (f *recordFlags) said(s *session) string {
	if f.path == standardOutput {
		return "stdout"
	}
	return shellWord(cmp.Or(f.path, "-"))
}
