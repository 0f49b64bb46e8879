package selection

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// Flags holds the flags that select objects of a cluster. A command creates it
// with AddFlags, checks it with ParseArgs, and then passes it to Connect.
type Flags struct {
	env *cmdutil.Env

	// Connection holds --kubeconfig, --namespace and the like.
	Connection *connect.Flags

	allNamespaces     bool        // --all-namespaces
	namespaceSelector *pflag.Flag // --namespace-selector, and whether it was given
	Selector          string      // --selector
	FieldSelector     string      // --field-selector

	Wait, NoWait  bool           // --wait, --no-wait
	Limit         *time.Duration // --for
	ManagedFields bool           // --show-managed-fields

	// The remaining fields are set by the command, and not by flags.

	// NamespaceIsHome is set by "hark manifest", where --namespace also says in
	// which namespace the pods run. It allows one --namespace beside
	// --namespace-selector, which is otherwise a conflict. The selector alone
	// then decides which objects are watched.
	NamespaceIsHome bool
	// ByKey is set by a command that needs the events of each object in order. It
	// rejects arguments that differ only in their selectors; see
	// follow.Selections.Add.
	ByKey bool
	// ListOnly accepts kinds that can be listed but not watched.
	ListOnly bool
}

// AddFlags adds the flags of all commands that watch a cluster.
func AddFlags(env *cmdutil.Env, cmd *cobra.Command) *Flags {
	f := &Flags{
		env:        env,
		Connection: connect.AddFlags(env, cmd),
		Limit:      cmdutil.AddForFlag(env, cmd),
	}

	flags := cmd.Flags()
	flags.BoolVarP(&f.allNamespaces, "all-namespaces", "A", false, env.Pick(
		"Objects of all namespaces; overrides --namespace",
		"所有命名空间的对象；优先于 --namespace"))
	flags.String("namespace-selector", "", env.Pick(
		"Objects of the namespaces that match this label `selector` at each moment, such as team=web",
		"匹配此标签`选择器`的命名空间中的对象，如 team=web；随标签的变化增减"))
	f.namespaceSelector = flags.Lookup("namespace-selector")
	flags.StringVarP(&f.Selector, "selector", "l", "", env.Pick(
		"Label `selector`, such as app=web,tier!=cache",
		"标签`选择器`，如 app=web,tier!=cache"))
	flags.StringVar(&f.FieldSelector, "field-selector", "", env.Pick(
		"Field `selector`, such as status.phase=Running",
		"字段`选择器`，如 status.phase=Running"))

	flags.BoolVar(&f.Wait, "wait", false, env.Pick(
		"Wait for a server that does not answer, and for missing types and namespaces",
		"等待没有响应的 API server，以及尚不存在的资源类型和命名空间"))
	flags.BoolVar(&f.NoWait, "no-wait", false, env.Pick(
		"Fail if the server, a permission, a type or a name is missing",
		"连不上 API server、没有权限，或者资源类型、名字不存在时，立即失败"))
	flags.BoolVar(&f.ManagedFields, "show-managed-fields", false, env.Pick(
		"Keep metadata.managedFields in objects",
		"保留对象的 metadata.managedFields"))

	f.addCompletions(cmd)
	return f
}

// ParseArgs parses the arguments as ParseTargets does, and checks that the
// flags are valid and fit them. Its errors are mistakes on the command line.
func (f *Flags) ParseArgs(args []string) ([]Target, error) {
	targets, err := ParseTargets(args)
	if err != nil {
		return nil, err
	}

	if _, err := labels.Parse(f.Selector); err != nil {
		return nil, fmt.Errorf("--selector %q: %w", f.Selector, err)
	}
	if _, err := fields.ParseSelector(f.FieldSelector); err != nil {
		return nil, fmt.Errorf("--field-selector: %w", err)
	}
	if err := f.checkNamespaceSelector(); err != nil {
		return nil, err
	}

	needsNamespace := func(t Target) bool { return t.Name != "" && t.namespaces == "" }
	isUnnamed := func(t Target) bool { return t.Name == "" }
	switch {
	case f.allNamespaces && slices.ContainsFunc(targets, needsNamespace):
		return nil, errors.New("a resource cannot be retrieved by name across all namespaces")
	case f.Wait && f.NoWait:
		return nil, errors.New("--wait and --no-wait exclude each other")
	case f.Selector != "" && !slices.ContainsFunc(targets, isUnnamed):
		// --selector does not apply to named objects, so it would have no effect.
		return nil, errors.New("name cannot be provided when a selector is specified")
	}
	return targets, nil
}

// NamespaceSelector returns the value of --namespace-selector, or "".
func (f *Flags) NamespaceSelector() string { return f.namespaceSelector.Value.String() }

// checkNamespaceSelector rejects a --namespace-selector that is invalid or
// empty, or that conflicts with another way to select namespaces.
func (f *Flags) checkNamespaceSelector() error {
	if !f.namespaceSelector.Changed {
		return nil
	}

	allowedNames := 0
	if f.NamespaceIsHome {
		allowedNames = 1
	}

	selector, err := labels.Parse(f.NamespaceSelector())
	switch {
	case err != nil:
		return fmt.Errorf("--namespace-selector %q: %w", f.NamespaceSelector(), err)
	case selector.Empty():
		return errors.New(f.env.Say(text.EmptyNamespaceSelector))
	case f.allNamespaces:
		return errors.New(f.env.Say(text.SelectorAndNamespaces, "flag", "--all-namespaces"))
	case len(f.Connection.Namespaces) > allowedNames:
		return errors.New(f.env.Say(text.SelectorAndNamespaces, "flag", "--namespace"))
	}
	return nil
}
