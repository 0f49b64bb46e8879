package cmdutil

import (
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// IsTerminal reports whether a stream is a terminal.
func IsTerminal(stream io.Writer) bool {
	file, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// colorModes lists the values of --color.
var colorModes = []string{"auto", "always", "never"}

// AddColorFlag adds --color to a command, and returns the variable that
// receives its value. Pass that value to Env.UseColor.
func AddColorFlag(env *Env, cmd *cobra.Command) *string {
	mode := cmd.Flags().String("color", "auto", env.Pick(
		"`When` to use colour: auto (on a terminal), always or never",
		"颜色`模式`：auto（仅终端）、always 或 never"))
	CompleteWords(cmd, "color", colorModes...)
	return mode
}

// UseColor reports whether to colour standard output, given the value of
// --color. It returns a usage error if the value is invalid.
func (env *Env) UseColor(cmd *cobra.Command, mode string) (bool, error) {
	if !slices.Contains(colorModes, mode) {
		return false, UsageError(
			env.Say(text.BadColor, "value", fmt.Sprintf("%q", mode)), env.TryHelp(cmd))
	}
	return WantsColor(mode, IsTerminal(env.Out), env.Getenv), nil
}

// WantsColor reports whether to colour a stream. The mode must be a valid value
// of --color. In the mode "auto", only a terminal is coloured, and only if
// neither NO_COLOR (https://no-color.org) nor TERM=dumb is set.
func WantsColor(mode string, terminal bool, getenv func(string) string) bool {
	if mode != "auto" {
		return mode == "always"
	}
	return terminal && getenv("NO_COLOR") == "" && getenv("TERM") != "dumb"
}
