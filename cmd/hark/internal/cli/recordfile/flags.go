// Package recordfile writes and opens recordings for commands, and explains their errors.
package recordfile

import (
	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/cli/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/console"
	"github.com/gocampus/hark/internal/redact"
)

// Flags holds the flags for recording: -o of "hark record", or --record of
// other commands.
type Flags struct {
	path       string
	redact     []string
	recordOnly bool // -o, which is needed

}

// AddRecordFlag adds --record and --redact to a command that also does
// something else.
func AddRecordFlag(env *cmdutil.Env, cmd *cobra.Command) *Flags {
	f := &Flags{}
	cmd.Flags().StringVar(&f.path, "record", "", env.Pick("Also record the changes to this `file`; see hark record",
		"同时把监听到的内容录制到此`文件`；见 hark record"))
	cmdutil.CompletePaths(cmd, "record")
	f.addRedactFlag(env, cmd)
	return f
}

// AddOutputFlag adds --output and --redact to a command that only records.
func AddOutputFlag(env *cmdutil.Env, cmd *cobra.Command) *Flags {
	f := &Flags{recordOnly: true}
	cmd.Flags().StringVarP(&f.path, "output", "o", "", env.Pick("`File` to record to; it must be new or empty; - for standard output",
		"录制到的`文件`，必须不存在或为空；- 表示标准输出"))
	cmdutil.CompletePaths(cmd, "output")
	f.addRedactFlag(env, cmd)
	return f
}

func (f *Flags) addRedactFlag(env *cmdutil.Env, cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&f.redact, "redact", nil, env.Pick("Hide this `field` of all objects in the recording, such as data or spec.containers.env.value; may be repeated",
		"在录制中隐去所有对象的这个`字段`，如 data、spec.containers.env.value；可重复"))
}

// Check rejects flags that cannot be combined.
func (f *Flags) Check(env *cmdutil.Env, cmd *cobra.Command) error {
	wrong := func(m text.Message, pairs ...string) error {
		return cmdutil.UsageError(env.Say(m, pairs...), env.TryHelp(cmd))
	}
	switch {
	case f.path == "" && !f.recordOnly && len(f.redact) > 0:
		return wrong(text.OnlyWithRecord, "flag", "redact")
	case f.path == "" && f.recordOnly:
		return wrong(text.NeedsFile)
	case f.path == standardOutput && !f.recordOnly:
		return wrong(text.StdoutTaken)
	case f.path == standardOutput && cmdutil.IsTerminal(env.Out):
		return wrong(text.NotOnTerminal)
	}
	for _, path := range f.redact {
		if _, err := redact.ParsePath(path); err != nil {
			return cmdutil.UsageError("--redact: "+err.Error(), env.TryHelp(cmd))
		}
	}
	return nil
}

// standardOutput is the file name for standard output.
const standardOutput = "-"

// DisplayName returns the name of the file for messages.
func (f *Flags) DisplayName() string {
	if f.path == standardOutput {
		return "stdout"
	}
	return console.Quote(f.path)
}
