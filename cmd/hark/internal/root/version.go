package root

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// versionSchema names the format of version -o json.
const versionSchema = "hark.version/v1"

// shortCommitLength is the number of digits of a commit hash in the text format.
const shortCommitLength = 12

// released is the version of a release, set by the linker. .goreleaser.yaml
// refers to it by name.
var released string

// buildDescription describes how this program was built.
type buildDescription struct {
	Schema   string `json:"schema"`
	Version  string `json:"version"` // of the release or module; "devel" if unknown
	Commit   string `json:"commit,omitempty"`
	Date     string `json:"date,omitempty"` // of the commit
	Modified bool   `json:"modified"`       // built from a changed work tree
	Go       string `json:"go"`
	Platform string `json:"platform"`
	ClientGo string `json:"clientGo,omitempty"`
}

// newVersionCommand returns the command "hark version".
func newVersionCommand(env *cmdutil.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "version [flags]",
		Short: env.Say(text.VersionShort),
		Args:  env.NoArguments,
	}
	format := cmdutil.AddFormatFlag(env, cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return printVersion(env, cmd, *format) }
	return cmd
}

// printVersion prints the description of this build as text or JSON.
func printVersion(env *cmdutil.Env, cmd *cobra.Command, format string) error {
	if err := env.CheckFormat(cmd, format); err != nil {
		return err
	}

	info, _ := debug.ReadBuildInfo() // buildOf accepts nil
	b := buildOf(info)
	if format == "json" {
		return cmdutil.WriteJSON(env.Stdout, b)
	}
	_, err := fmt.Fprintln(env.Stdout, b)
	return err
}

// String describes the build on one line.
func (b buildDescription) String() string {
	line := fmt.Sprintf("hark %s (%s, %s", b.Version, b.Go, b.Platform)
	if len(b.Commit) >= shortCommitLength {
		line += ", commit " + b.Commit[:shortCommitLength]
		if b.Modified {
			line += "+changes"
		}
	}
	return line + ")"
}

// buildOf reads the build information that the go command stores in programs.
// info is nil if this program has none.
func buildOf(info *debug.BuildInfo) buildDescription {
	b := buildDescription{
		Schema:   versionSchema,
		Version:  "devel",
		Go:       runtime.Version(),
		Platform: runtime.GOOS + "/" + runtime.GOARCH,
	}
	if info == nil {
		return b
	}

	if v := cmp.Or(released, info.Main.Version); v != "" && v != "(devel)" {
		b.Version = v
	}
	for _, dep := range info.Deps {
		if dep.Path == "k8s.io/client-go" {
			b.ClientGo = dep.Version
		}
	}

	for _, setting := range info.Settings {
		switch setting.Key {
		case "vcs.revision":
			b.Commit = setting.Value
		case "vcs.time":
			b.Date = setting.Value
		case "vcs.modified":
			b.Modified = setting.Value == "true"
		}
	}
	return b
}
