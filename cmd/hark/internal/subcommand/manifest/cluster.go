package manifest

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/discovery"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/cmd/hark/internal/selection"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// inspectCluster sets the fields of b that depend on the cluster, apart from the
// grants.
func (b *manifestBuilder) inspectCluster(
	ctx context.Context, env *cmdutil.Env, cluster *selection.Cluster,
) (err error) {
	// The name may come from the kubeconfig, and goes into commands for a shell.
	b.namespace = cluster.LeaseNamespace
	if err := connect.CheckNamespaceName(env, b.namespace); err != nil {
		return err
	}

	b.hasDisruptionBudget, err = b.supportsEvictionPolicy(ctx, env, cluster)
	if err != nil {
		return err
	}
	if b.bindsByNamespace() {
		b.selectedNamespaces, err = b.listSelectedNamespaces(ctx, env, cluster)
	}
	return err
}

// supportsEvictionPolicy reports whether the server obeys unhealthyPodEvictionPolicy.
// Kubernetes 1.25 rejects the field, and 1.26 drops it by default.
func (b *manifestBuilder) supportsEvictionPolicy(
	ctx context.Context, env *cmdutil.Env, cluster *selection.Cluster,
) (bool, error) {
	ask := func(ctx context.Context) (bool, error) {
		client, err := discovery.NewDiscoveryClientForConfigAndClient(
			cluster.Client.Config(), cluster.Client.HTTP())
		if err != nil {
			return false, err
		}
		info, err := client.ServerVersionWithContext(ctx)
		if err != nil {
			return false, err
		}
		server, err := version.ParseGeneric(info.GitVersion)
		return err == nil && server.AtLeast(version.MajorMinor(1, 27)), nil
	}
	return connect.WithTimeout(ctx, env, cluster.Client, b.run.Selection.Connection.Timeout(), ask)
}

// listSelectedNamespaces returns the sorted names of the namespaces that match
// --namespace-selector. It leaves out terminating ones, which accept no RoleBinding.
func (b *manifestBuilder) listSelectedNamespaces(
	ctx context.Context, env *cmdutil.Env, cluster *selection.Cluster,
) (names []string, err error) {
	list := func(ctx context.Context) (*corev1.NamespaceList, error) {
		core, err := coreclient.NewForConfigAndClient(cluster.Client.Config(), cluster.Client.HTTP())
		if err != nil {
			return nil, err
		}
		options := metav1.ListOptions{LabelSelector: b.run.Selection.NamespaceSelector()}
		return core.Namespaces().List(ctx, options)
	}
	found, err := connect.WithTimeout(ctx, env, cluster.Client, b.run.Selection.Connection.Timeout(), list)
	if apierrors.IsForbidden(err) {
		failure := connect.Explain(env, err)
		failure.Try = env.Say(text.TryListNamespaces)
		return nil, failure
	}
	if err != nil {
		return nil, err
	}

	for _, namespace := range found.Items {
		if namespace.DeletionTimestamp == nil {
			names = append(names, namespace.Name)
		}
	}
	slices.Sort(names)
	return names, nil
}
