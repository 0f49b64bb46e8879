// Package manifest implements "hark manifest". The command "hark run" watches
// objects, and runs a program of the user for each one that changes. "hark
// manifest" takes the same command line, and prints the YAML that runs it in a
// cluster: a Deployment with leader election, and the RBAC objects for its
// permissions.
//
// The command only reads from the cluster. The user applies the output.
package manifest

import (
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/selection"
	"github.com/gocampus/hark/cmd/hark/internal/subcommand/run"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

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
