// Package selection turns arguments and flags into the objects that a command
// watches.
//
// A command parses its arguments with Flags.ParseArgs, and passes the resulting
// targets to Connect. Cluster.AwaitTargets looks them up on the server, and
// Cluster.FollowTargets and Cluster.Follow hand them to package follow.
package selection

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/follow"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/kube"
)

// Cluster is a connection to a cluster, and the targets of a command in it.
type Cluster struct {
	env   *cmdutil.Env
	flags *Flags

	Client  *kube.Client
	Targets []Target

	// Namespaces holds the namespaces of the flags or the context, sorted and joined
	// by commas. It is "" for all namespaces.
	Namespaces string
	// DefaultNamespace is the first namespace of --namespace, or that of the
	// context. It is not affected by --all-namespaces.
	DefaultNamespace string
	// LeaseNamespace is like DefaultNamespace, but takes the alphabetically first.
	// Replicas must share their Lease even if they name the namespaces in different
	// orders.
	LeaseNamespace string
	// Scope limits the namespaces further, to those that match
	// --namespace-selector or that belong to this replica. A target that names
	// its own namespaces with :n= ignores both Namespaces and Scope.
	Scope follow.ScopeRule
	// Optional says that it is no error if the server lacks the types of the
	// targets. Target.Resource must then succeed for each of them.
	Optional bool
}

// Connect reads the kubeconfig, and returns a Cluster for the targets. It sends
// no request. The caller must call Client.CloseIdle when it is done.
func Connect(ctx context.Context, env *cmdutil.Env, flags *Flags, targets []Target) (*Cluster, error) {
	client, defaultNamespace, err := flags.Connection.Client(ctx)
	if err != nil {
		return nil, err
	}

	namespaces := slices.Sorted(slices.Values(flags.Connection.Namespaces))
	if len(namespaces) == 0 {
		namespaces = []string{defaultNamespace}
	}

	c := &Cluster{
		env:              env,
		flags:            flags,
		Targets:          targets,
		Client:           client,
		DefaultNamespace: defaultNamespace,
		LeaseNamespace:   namespaces[0],
	}
	c.Scope.BySelector = flags.NamespaceSelector() != ""
	if !flags.allNamespaces && !c.Scope.BySelector {
		c.Namespaces = strings.Join(namespaces, ",")
	}
	return c, nil
}

// Follow watches the targets until ctx ends or the Follower fails, and returns
// the cause. If the time of --for ends before all targets are listed, it
// returns the failure of FailIfTimeUp. It sets o.Scopes itself.
func (c *Cluster) Follow(ctx context.Context, o follow.Options, targets []follow.Target) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	// The scopes and the follower run side by side, and the first to end stops
	// the other.
	o.Scopes = follow.NewScopes(o, follow.ScopeOptions{Selector: c.flags.NamespaceSelector()})
	var scoping sync.WaitGroup
	scoping.Go(func() { cancel(o.Scopes.Run(ctx)) })

	follower := follow.New(o)
	err := follower.Run(ctx, targets)
	cancel(err)
	scoping.Wait()

	if follower.Synced() < len(targets) {
		return c.FailIfTimeUp(err)
	}
	return err
}

// FailIfTimeUp turns the expiry of --for into a failure, and returns other
// errors unchanged. That expiry is normally a successful end. Call FailIfTimeUp
// if some target has not been listed yet, so that the user does not take the
// partial output for complete.
func (c *Cluster) FailIfTimeUp(err error) error {
	if errors.Is(err, cmdutil.ErrTimeUp) {
		return cmdutil.NewFailure(c.env.Say(text.NeverSynced), c.env.Say(text.TryLongerFor), nil)
	}
	return err
}

// CheckSelectorIsUsed returns a usage error if --namespace-selector applies to
// no target, for example because all are cluster-scoped. The command would
// otherwise work on more objects than the user expects.
func (c *Cluster) CheckSelectorIsUsed(resolved []ResolvedTarget) error {
	isUsed := slices.ContainsFunc(resolved, func(r ResolvedTarget) bool { return r.Scope.BySelector })
	if c.Scope.BySelector && !isUsed {
		return cmdutil.UsageError(
			c.env.Say(text.UnusedNamespaceSelector), c.env.Say(text.TryLabelSelector))
	}
	return nil
}

// WithTargets returns a copy of c with the same client and other targets.
// --selector and --field-selector do not apply to these targets, but the flags
// that select namespaces do.
func (c *Cluster) WithTargets(targets []Target) *Cluster {
	other := *c
	flags := *c.flags
	flags.Selector = ""
	flags.FieldSelector = ""
	other.Targets = targets
	other.flags = &flags
	return &other
}

// FollowOptions returns the options that all commands share.
func (c *Cluster) FollowOptions() follow.Options {
	return follow.Options{
		Client:       c.Client,
		NoWait:       c.flags.NoWait,
		Lang:         c.env.Lang,
		Say:          c.env.Log,
		KubectlFlags: c.env.KubectlFlags,
		PluginHint:   c.env.PluginHint,
		SlowAfter:    c.env.SlowAfter(),
		Reflector:    c.env.Hooks.Reflector,
		Ready:        c.env.Hooks.Ready,
		ByKey:        c.flags.ByKey,
	}
}

// FollowTargets converts resolved targets to those of package follow.
// ResolveTargets returns adjacent entries for the namespaces of one Target.
// These are joined again, so that a single informer watches them.
//
// onMissing is called while the Follower waits for a type that the server
// lacks. It may be nil.
func (c *Cluster) FollowTargets(resolved []ResolvedTarget, onMissing MissingFunc) []follow.Target {
	var targets []follow.Target
	for i, r := range resolved {
		if i > 0 && r.Target == resolved[i-1].Target {
			last := &targets[len(targets)-1]
			last.OtherNamespaces = append(last.OtherNamespaces, r.Namespace)
			continue
		}

		resolve := func(ctx context.Context) (kube.Kind, error) {
			return c.awaitKind(ctx, r, onMissing)
		}
		targets = append(targets, follow.Target{
			Selection:  r.Selection,
			Resolve:    resolve,
			AnyVersion: !hasVersion(r.Target.Kind),
		})
	}
	return targets
}

// Describe lists the targets for a message to the user, and reports whether any
// of them uses the namespaces of the flags.
func (c *Cluster) Describe(resolved []ResolvedTarget) (list string, namespaced bool) {
	var kinds []string
	for _, r := range resolved {
		t := r.Target
		if r.Missing == nil {
			t.Kind = r.Kind.GVK.Kind
		}
		if !slices.Contains(kinds, t.String()) {
			kinds = append(kinds, t.String())
		}

		mayBeNamespaced := r.Missing != nil || r.Kind.Namespaced
		if mayBeNamespaced && t.namespaces == "" {
			namespaced = true
		}
	}
	return text.Printable(c.env.Lang.List(kinds)), namespaced
}
