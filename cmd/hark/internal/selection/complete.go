package selection

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/metadata"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

const (
	// completionTimeout limits each request for a completion, because the user's
	// shell is blocked meanwhile.
	completionTimeout = 3 * time.Second
	// maxCompletedNames limits the number of objects that are listed in a
	// namespace to complete a name.
	maxCompletedNames = 500
)

// addCompletions sets up shell completion for the arguments and the connection
// flags of a command. Types and names are requested from the cluster. After an
// error, such as an unreachable server, a completion simply offers nothing.
func (f *Flags) addCompletions(cmd *cobra.Command) {
	cmd.ValidArgsFunction = interruptibleCompletion(f.completeArgument)

	completeFlag(cmd, "namespace", f.completeNamespaceList)
	for _, flag := range []string{"context", "cluster", "user"} {
		completeFlag(cmd, flag, func(_ context.Context, typed string) []string {
			return filterByPrefix(typed, f.kubeconfigNames(flag))
		})
	}
	cmdutil.CompletePaths(cmd,
		"kubeconfig", "client-certificate", "client-key", "certificate-authority")
}

// completeFlag registers the completion of a flag whose value is not a file.
func completeFlag(
	cmd *cobra.Command, flag string, complete func(ctx context.Context, typed string) []string,
) {
	cmdutil.CompleteFlag(cmd, flag, interruptibleCompletion(
		func(ctx context.Context, _ []string, typed string) []string { return complete(ctx, typed) },
	))
}

// interruptibleCompletion offers the choices of complete, and no file names. A
// signal ends it even while complete waits for a kubeconfig that is a pipe.
func interruptibleCompletion(
	complete func(ctx context.Context, args []string, typed string) []string,
) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		ctx := cmd.Context()
		choices, _ := connect.ReadInterruptibly(ctx, func() ([]string, error) {
			return complete(ctx, args, typed), nil
		})
		return choices, cobra.ShellCompDirectiveNoFileComp
	}
}

// kubeconfigNames returns the values that the kubeconfig offers for the flag
// "context", "cluster" or "user".
func (f *Flags) kubeconfigNames(flag string) []string {
	config, err := f.Connection.Loader().RawConfig()
	if err != nil {
		return nil
	}

	switch flag {
	case "context":
		return slices.Collect(maps.Keys(config.Contexts))
	case "cluster":
		return slices.Collect(maps.Keys(config.Clusters))
	}
	return slices.Collect(maps.Keys(config.AuthInfos))
}

var namespacesResource = schema.GroupVersionResource{Version: "v1", Resource: "namespaces"}

// completeNamespaceList completes the last namespace of a list, such as
// "a,kube-" or "pods:n=kube-".
func (f *Flags) completeNamespaceList(ctx context.Context, typed string) []string {
	last := strings.LastIndexAny(typed, ",=") + 1
	names := f.objectNames(ctx, namespacesResource, metav1.NamespaceNone, typed[last:])
	return addPrefix(typed[:last], names)
}

// completeArgument returns the choices for typed, the unfinished argument that
// follows args. ParseTargets describes the syntax. In the examples below, the
// cursor is at the end.
func (f *Flags) completeArgument(ctx context.Context, args []string, typed string) []string {
	kind, name, hasSlash := strings.Cut(typed, "/")
	options := optionStart.FindAllString(typed, -1)

	switch {
	case len(options) > 0 && options[len(options)-1] == ":n=":
		// "pods:n=kube-"
		return f.completeNamespaceList(ctx, typed)
	case hasSlash:
		// "pods/we"
		return addPrefix(kind+"/", f.completeObjectNames(ctx, kind, name))
	case len(args) == 0 || strings.ContainsAny(args[0], "/="):
		// "pods,ser" or "pods/web ser"
		last := strings.LastIndexByte(typed, ',') + 1
		return addPrefix(typed[:last], f.matchingKinds(typed[last:]))
	case strings.Contains(args[0], ","):
		// "pods,services we": names are completed only for a single type.
		return nil
	}
	// "pods we"
	return f.completeObjectNames(ctx, args[0], typed)
}

// matchingKinds returns the types that can be watched and begin with the typed text.
func (f *Flags) matchingKinds(typed string) []string {
	config, _, err := f.Connection.Config()
	if err != nil {
		return nil
	}
	config.Timeout = completionTimeout
	client, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		return nil
	}

	// If some API groups are unavailable, the kinds of the others are still
	// offered.
	lists, _ := client.ServerPreferredResources()
	var out []string
	for _, list := range lists {
		group, err := schema.ParseGroupVersion(list.GroupVersion)
		if err != nil {
			continue
		}
		for _, resource := range list.APIResources {
			if slices.Contains(resource.Verbs, "watch") && slices.Contains(resource.Verbs, "list") {
				name := schema.GroupResource{Group: group.Group, Resource: resource.Name}
				out = append(out, name.String())
			}
		}
	}
	return filterByPrefix(typed, out)
}

// completeObjectNames returns the names of objects of a type that begin with
// the typed text. It searches the namespaces of --namespace, or that of the
// context.
func (f *Flags) completeObjectNames(ctx context.Context, kind, typed string) []string {
	client, namespace, err := f.Connection.Client(ctx)
	if err != nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, completionTimeout)
	defer cancel()
	found, err := client.Resolve(ctx, kind)
	if err != nil {
		return nil
	}

	// namespace is that of the context, or else repeats the first value of
	// --namespace. Compact removes that duplicate.
	namespaces := append([]string{namespace}, f.Connection.Namespaces...)
	if !found.Namespaced {
		namespaces = []string{metav1.NamespaceNone}
	}
	var names []string
	for _, namespace := range slices.Compact(namespaces) {
		names = append(names, f.objectNames(ctx, found.GVR, namespace, typed)...)
	}
	return filterByPrefix(typed, names)
}

// objectNames returns the names in a namespace that begin with the typed text.
// To be quick, it requests only the metadata of the first maxCompletedNames
// objects, so it may miss names in a large namespace.
func (f *Flags) objectNames(
	ctx context.Context, resource schema.GroupVersionResource, namespace, typed string,
) []string {
	config, _, err := f.Connection.Config()
	if err != nil {
		return nil
	}
	config.Timeout = completionTimeout
	client, err := metadata.NewForConfig(config)
	if err != nil {
		return nil
	}

	list, err := client.Resource(resource).Namespace(namespace).List(ctx, metav1.ListOptions{
		Limit: maxCompletedNames,
	})
	if err != nil {
		return nil
	}
	names := make([]string, len(list.Items))
	for i := range list.Items {
		names[i] = list.Items[i].Name
	}
	return filterByPrefix(typed, names)
}

// filterByPrefix returns the sorted choices that begin with the typed text and
// are safe to print.
func filterByPrefix(typed string, choices []string) []string {
	out := slices.DeleteFunc(slices.Clone(choices), func(choice string) bool {
		return !strings.HasPrefix(choice, typed) || text.Printable(choice) != choice
	})
	slices.Sort(out)
	return slices.Compact(out)
}

// addPrefix adds the text before the completed word to each choice.
func addPrefix(before string, choices []string) []string {
	for i := range choices {
		choices[i] = before + choices[i]
	}
	return choices
}
