package cmdutil

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// CompleteWords completes the value of a flag from a fixed list.
func CompleteWords(cmd *cobra.Command, flag string, words ...string) {
	CompleteFlag(cmd, flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp))
}

// CompleteFlag registers the shell completion of a flag. It panics if the flag
// is not defined, or already has a completion.
func CompleteFlag(cmd *cobra.Command, flag string, complete cobra.CompletionFunc) {
	if err := cmd.RegisterFlagCompletionFunc(flag, complete); err != nil {
		panic(err)
	}
}

// CompletePaths lets the shell complete the values of the flags as file names.
func CompletePaths(cmd *cobra.Command, flags ...string) {
	for _, flag := range flags {
		CompleteFlag(cmd, flag, cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault))
	}
}

// NoArguments returns a usage error if there are any arguments. It is meant for
// the field Args of a cobra.Command.
func (env *Env) NoArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	message := env.Say(text.UnexpectedArguments,
		"command", cmd.CommandPath(), "value", strings.Join(args, " "))
	return UsageError(message, env.TryHelp(cmd))
}

// AddFormatFlag adds --output to a command that prints text or one JSON
// document. It returns the variable that receives the value, which
// Env.CheckFormat checks.
func AddFormatFlag(env *Env, cmd *cobra.Command) *string {
	format := cmd.Flags().StringP("output", "o", "text", env.Pick(
		"Output `format`: text or json",
		"输出`格式`：text 或 json"))
	CompleteWords(cmd, "output", "text", "json")
	return format
}

// CheckFormat returns a usage error unless format is a valid value for the flag
// of AddFormatFlag.
func (env *Env) CheckFormat(cmd *cobra.Command, format string) error {
	if format == "text" || format == "json" {
		return nil
	}

	// The wording is kubectl's.
	message := fmt.Sprintf("unable to match a printer suitable for the output format %q, "+
		"allowed formats are: text,json", format)
	return UsageError(message, env.TryHelp(cmd))
}

// PrintFlags are the flags of commands that print events, such as "hark watch".
// A command creates them with AddPrintFlags, and calls Options once they are
// parsed.
type PrintFlags struct {
	output        string
	color         *string
	diff, explain bool
}

// AddPrintFlags adds --output, --color, --diff and --explain to a command.
func AddPrintFlags(env *Env, cmd *cobra.Command) *PrintFlags {
	f := &PrintFlags{color: AddColorFlag(env, cmd)}

	flags := cmd.Flags()
	flags.StringVarP(&f.output, "output", "o", string(printer.Text), env.Pick(
		"Output `format`: text, json, yaml or name",
		"输出`格式`：text、json、yaml 或 name"))
	flags.BoolVar(&f.diff, "diff", false, env.Pick(
		"Show the changed fields of a modification",
		"显示修改了哪些字段"))
	flags.BoolVar(&f.explain, "explain", false, env.Pick(
		"Say what happened, such as: scheduled on node-1; container web was OOMKilled",
		"说明发生了什么，如：已调度到 node-1；容器 web 因内存超限被终止"))

	CompleteWords(cmd, "output", "text", "json", "yaml", "name")
	return f
}

// Options returns the options of the printer, or a usage error.
func (f *PrintFlags) Options(env *Env, cmd *cobra.Command) (printer.Options, error) {
	format, err := printer.ParseFormat(f.output)
	if err != nil {
		return printer.Options{}, UsageError(err.Error(), env.TryHelp(cmd))
	}

	color, err := env.UseColor(cmd, *f.color)
	if err != nil {
		return printer.Options{}, err
	}

	return printer.Options{
		Format:  format,
		Lang:    env.Lang,
		Diff:    f.diff,
		Explain: f.explain,
		Color:   color,
	}, nil
}
