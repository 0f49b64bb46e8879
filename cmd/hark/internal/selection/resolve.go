package selection

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/cmd/hark/internal/follow"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/kube"
)

// ResolvedTarget is a Target, an argument from the command line, whose type was
// looked up on the server. A Target with several namespaces yields one
// ResolvedTarget for each of them.
type ResolvedTarget struct {
	// Selection combines the target's name and options with the flags.
	follow.Selection
	Target Target

	// Kind is valid only if Missing is nil. Otherwise the server does not have
	// the type yet, and the command is to wait for it.
	Kind    kube.Kind
	Missing *kube.NoKindError
}

// MissingFunc lets a command show that it is waiting for a type that the server
// does not have. It is called in a goroutine of its own, and may block until
// ctx ends, which happens when the wait is over.
type MissingFunc func(ctx context.Context, resource, namespace string, reason error)

// ServerPolicy says what a command does if the server is unreachable at the
// start. The flags --wait and --no-wait override it.
type ServerPolicy int

// The values of ServerPolicy.
const (
	FailIfUnreachable ServerPolicy = iota
	WaitIfUnreachable
)

// AwaitTargets is like ResolveTargets, but also checks that the namespaces of
// the targets exist. If the server is unreachable, the policy and the flags
// decide whether it fails or waits. It does not wait for a missing type, but
// may return that as ResolvedTarget.Missing; see shouldWaitForKind.
func (c *Cluster) AwaitTargets(ctx context.Context, policy ServerPolicy) ([]ResolvedTarget, error) {
	found, err := c.resolveAndCheck(ctx)
	mustRetry := connect.IsUnreachable(err) && c.shouldWaitForServer(policy)
	if !mustRetry {
		return found, err
	}

	if c.isPluginFailure(err) {
		c.warnIfPluginFailed(err)
	} else {
		c.env.Log(text.Printable(cmdutil.OneLine(connect.Explain(c.env, err).Message)))
	}
	c.env.LogMessage(text.WaitingForServer)
	ctxErr := c.poll(ctx, func() bool {
		found, err = c.resolveAndCheck(ctx)
		c.warnIfPluginFailed(err)
		return !connect.IsUnreachable(err)
	})
	if ctxErr != nil {
		return nil, ctxErr
	}
	return found, err
}

// isPluginFailure reports whether err is a failure of the credential plugin.
func (c *Cluster) isPluginFailure(err error) bool {
	return err != nil && c.env.PluginHint(err.Error()) != ""
}

// warnIfPluginFailed prints a failure of the credential plugin once, with its
// advice. A wait may pass over other errors in silence, but this one lasts until
// the user does something.
func (c *Cluster) warnIfPluginFailed(err error) {
	if c.isPluginFailure(err) {
		failure := connect.Explain(c.env, err)
		c.env.LogOnce(cmdutil.FormatWarning(failure.Message, failure.Try))
	}
}

// shouldWaitForServer reports whether to wait for an unreachable server.
func (c *Cluster) shouldWaitForServer(policy ServerPolicy) bool {
	switch {
	case c.flags.NoWait:
		return false
	case c.flags.Wait:
		return true
	}
	return policy == WaitIfUnreachable
}

// AwaitKinds is like AwaitTargets, but also waits until no kind is missing.
// onMissing may be nil.
func (c *Cluster) AwaitKinds(
	ctx context.Context, policy ServerPolicy, onMissing MissingFunc,
) ([]ResolvedTarget, error) {
	for {
		found, err := c.AwaitTargets(ctx, policy)
		if err != nil {
			return found, err
		}
		i := slices.IndexFunc(found, func(r ResolvedTarget) bool { return r.Missing != nil })
		if i < 0 {
			return found, nil
		}

		// The kind that awaitKind returns is not used. A target's selections depend
		// on whether its kind is namespaced, so the next round resolves all targets
		// again.
		if _, err := c.awaitKind(ctx, found[i], onMissing); err != nil {
			return nil, err
		}
	}
}

// resolveAndCheck resolves the targets, and checks that their namespaces exist.
func (c *Cluster) resolveAndCheck(ctx context.Context) ([]ResolvedTarget, error) {
	found, err := c.ResolveTargets(ctx)
	if err != nil {
		return nil, err
	}

	// "" is not a namespace, and the default namespace cannot be deleted.
	checked := map[string]bool{"": true, metav1.NamespaceDefault: true}
	for _, r := range found {
		if checked[r.Namespace] {
			continue
		}
		checked[r.Namespace] = true
		if err := c.checkNamespace(ctx, r.Namespace); err != nil {
			return found, err
		}
	}
	return found, nil
}

// ResolveTargets looks up the kind of each target, and does not wait. Arguments
// that select the same objects, such as "po" and "pods", yield only one entry.
// It is a usage error if they overlap in any other way.
func (c *Cluster) ResolveTargets(ctx context.Context) ([]ResolvedTarget, error) {
	var out []ResolvedTarget
	taken := follow.Selections{}
	for _, t := range c.Targets {
		kind, missing, err := c.kindOfTarget(ctx, t)
		if err != nil {
			return nil, err
		}

		// A missing kind is assumed to be namespaced. If it turns out to be
		// cluster-scoped, package follow ignores the namespaces.
		mayBeNamespaced := missing != nil || kind.Namespaced
		for _, s := range c.selections(t, mayBeNamespaced) {
			// The namespace of the context has not been checked yet.
			if len(content.IsPathSegmentName(s.Namespace)) > 0 {
				return nil, connect.CheckNamespaceName(c.env, s.Namespace)
			}
			if missing != nil {
				out = append(out, ResolvedTarget{Selection: s, Target: t, Missing: missing})
				continue
			}

			added, err := taken.Add(kind, s, c.flags.ByKey)
			if err != nil {
				return nil, cmdutil.UsageError(err.Error(), c.env.ProgramName+" watch --help")
			}
			if added {
				out = append(out, ResolvedTarget{Selection: s, Target: t, Kind: kind})
			}
		}
	}
	return out, nil
}

// kindOfTarget looks up the kind of a target, and checks that it can be watched.
// If the server lacks the kind and the command is to wait for it, the reason is
// returned as missing, and err is nil.
func (c *Cluster) kindOfTarget(
	ctx context.Context, t Target,
) (kind kube.Kind, missing *kube.NoKindError, err error) {
	kind, err = c.resolveKind(ctx, t.Kind)
	missing, isMissing := errors.AsType[*kube.NoKindError](err)

	switch {
	case isMissing && c.Optional:
		// The informer itself waits for an optional kind, and needs only the
		// resource and group for that. The target has both, because
		// Cluster.Optional requires it.
		resource, _ := t.Resource()
		return listwatch.GuessResource(resource), nil, nil
	case isMissing && t.Kind == "all":
		// "kubectl get" accepts this word for a group of types, but hark does not.
		try := c.env.Say(text.TryTypesInsteadOfAll, "command", c.env.ProgramName)
		return kube.Kind{}, nil, cmdutil.NewFailure(missing.Error(), try, err)
	case isMissing && c.shouldWaitForKind(t.Kind, missing):
		return kube.Kind{}, missing, nil
	case err != nil:
		return kube.Kind{}, nil, err
	case !c.canFollow(kind):
		// The message has the form of a server's refusal in kubectl.
		return kube.Kind{}, nil, &cmdutil.Failure{
			Code: cmdutil.ExitError,
			Message: fmt.Sprintf("Error from server (MethodNotAllowed): the server does not allow "+
				"this method on the requested resource: watch %s", kind),
			Try: c.env.Say(text.TryWatchable, "flags", c.env.KubectlFlags),
		}
	}
	return kind, nil, nil
}

// canFollow reports whether a kind supports the requests that the command needs.
func (c *Cluster) canFollow(kind kube.Kind) bool { return kind.Watchable || c.flags.ListOnly }

// selections applies the flags to a target, and returns one selection for each
// namespace.
func (c *Cluster) selections(t Target, namespaced bool) (all []follow.Selection) {
	s := follow.Selection{
		Name:          t.Name,
		LabelSelector: t.selector,
		FieldSelector: cmp.Or(t.fieldSelector, c.flags.FieldSelector),
		Optional:      c.Optional,
	}

	// --selector does not apply to an object that is named.
	if t.Name == "" {
		s.LabelSelector = cmp.Or(t.selector, c.flags.Selector)
	}
	if !namespaced || t.namespaces == everyNamespace {
		return []follow.Selection{s}
	}

	if t.namespaces == "" {
		s.Scope = c.Scope
	}

	// An empty list yields the one name "", which stands for all namespaces.
	for namespace := range strings.SplitSeq(cmp.Or(t.namespaces, c.Namespaces), ",") {
		s.Namespace = namespace
		all = append(all, s)
	}
	return all
}

// shouldWaitForKind reports whether to wait for a type that the server lacks.
func (c *Cluster) shouldWaitForKind(kind string, missing *kube.NoKindError) bool {
	// A name such as widgets.example.com probably belongs to a CRD that is yet to
	// be installed, or to gain the requested version.
	if hasCustomGroup(kind) && !c.flags.NoWait {
		return true
	}

	// Any other name may be mistyped, so the user must ask for the wait. It is
	// pointless if the server has the type in another version, because only a
	// custom resource can gain a version.
	return c.flags.Wait && missing.Served == ""
}

// resolveKind asks the server's discovery for a type, within the time limit of
// connect.Flags.Timeout.
func (c *Cluster) resolveKind(ctx context.Context, kind string) (kube.Kind, error) {
	resolve := func(ctx context.Context) (kube.Kind, error) { return c.Client.Resolve(ctx, kind) }
	return connect.WithTimeout(ctx, c.env, c.Client, c.flags.Connection.Timeout(), resolve)
}

// awaitKind returns the kind of a target. If the kind is missing, it waits until
// the kind appears or ctx ends.
func (c *Cluster) awaitKind(
	ctx context.Context, r ResolvedTarget, onMissing MissingFunc,
) (kube.Kind, error) {
	if r.Missing == nil {
		return r.Kind, nil
	}

	c.env.LogMessage(text.WaitingForKind, "kind", r.Target.Kind, "reason", r.Missing.Error())
	whileMissing, cancel := context.WithCancel(ctx)
	defer cancel()
	if onMissing != nil {
		go onMissing(whileMissing, r.Target.Kind, r.Namespace, r.Missing)
	}

	// Any error only prolongs the wait, even that of an unreachable server.
	var kind kube.Kind
	err := c.poll(ctx, func() bool {
		var err error
		kind, err = c.resolveKind(ctx, r.Target.Kind)
		c.warnIfPluginFailed(err)
		return err == nil && c.canFollow(kind)
	})
	if err == nil {
		c.env.LogMessage(text.KindAppeared, "kind", r.Target.Kind)
	}
	return kind, err
}

// checkNamespace rejects a namespace that does not exist, or waits for it with
// --wait. A watch of such a namespace succeeds, so a mistyped name would
// otherwise look like an empty namespace. The check is skipped inside a pod,
// and without permission to read the namespace.
func (c *Cluster) checkNamespace(ctx context.Context, namespace string) error {
	if c.flags.Connection.InPod() {
		return nil
	}

	err := c.getNamespace(ctx, namespace)
	mustWait := apierrors.IsNotFound(err) && c.flags.Wait
	if !mustWait {
		return err
	}

	c.env.LogMessage(text.WaitingForNamespace, "namespace", namespace)
	err = c.poll(ctx, func() bool {
		err := c.getNamespace(ctx, namespace)
		c.warnIfPluginFailed(err)
		return err == nil
	})
	if err == nil {
		c.env.LogMessage(text.NamespaceAppeared, "namespace", namespace)
	}
	return err
}

// getNamespace reads a namespace to see whether it exists. It ignores a missing
// permission, which a user does not need to watch the objects in it.
func (c *Cluster) getNamespace(ctx context.Context, namespace string) error {
	get := func(ctx context.Context) (any, error) {
		core, err := coreclient.NewForConfigAndClient(c.Client.Config(), c.Client.HTTP())
		if err != nil {
			return nil, err
		}
		return core.Namespaces().Get(ctx, namespace, metav1.GetOptions{})
	}

	_, err := connect.WithTimeout(ctx, c.env, c.Client, c.flags.Connection.Timeout(), get)
	if apierrors.IsForbidden(err) {
		return nil
	}
	return err
}

// poll calls done until it returns true, or returns an error if ctx ends first.
// The pause before each call begins at Env.PollInterval, and doubles up to five
// times that.
func (c *Cluster) poll(ctx context.Context, done func() bool) error {
	first := c.env.PollInterval()
	for pause := first; ; pause = min(2*pause, 5*first) {
		if err := sleep.For(ctx, pause); err != nil {
			return err
		}
		if done() {
			return nil
		}
	}
}
