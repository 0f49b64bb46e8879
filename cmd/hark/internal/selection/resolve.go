package selection

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/cmd/hark/internal/follow"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/kube"
)

// ResolvedTarget is a target in one namespace, and its kind, or the error if the
// server does not have the kind yet.
type ResolvedTarget struct {
	follow.Selection
	Target  Target
	Kind    kube.Kind
	Missing *kube.NoKindError
}

// MissingFunc is called in a goroutine of its own for a type that the server
// does not have. ctx ends when the type appears.
type MissingFunc func(ctx context.Context, resource, namespace string, reason error)

// AwaitTargets looks up the targets and checks that they can be watched. A
// command that runs forever, or has --wait, waits for a server that does not
// answer.
func (c *Cluster) AwaitTargets(ctx context.Context, forever bool) ([]ResolvedTarget, error) {
	found, err := c.resolveAndCheck(ctx)
	mayWait := !c.flags.NoWait && (c.flags.Wait || forever)
	if !connect.IsUnreachable(err) || !mayWait {
		return found, err
	}

	c.env.Log(text.Printable(cmdutil.OneLine(connect.Explain(c.env, err).Message)))
	c.env.LogMessage(text.WaitingForServer)
	ended := c.poll(ctx, func() bool {
		found, err = c.resolveAndCheck(ctx)
		return !connect.IsUnreachable(err)
	})
	if ended != nil {
		return nil, ended
	}
	return found, err
}

// AwaitKinds is AwaitTargets, but also waits until no kind is missing.
func (c *Cluster) AwaitKinds(
	ctx context.Context, forever bool, onMissing MissingFunc,
) ([]ResolvedTarget, error) {
	for {
		found, err := c.AwaitTargets(ctx, forever)
		i := slices.IndexFunc(found, func(f ResolvedTarget) bool { return f.Missing != nil })
		if err != nil || i < 0 {
			return found, err
		}
		if _, err := c.kindResolver(found[i], onMissing)(ctx); err != nil {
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
	for _, f := range found {
		if !checked[f.Namespace] && err == nil {
			checked[f.Namespace] = true
			err = c.checkNamespace(ctx, f.Namespace)
		}
	}
	return found, err
}

// ResolveTargets looks up the kind of each target. If two arguments name the
// same kind ("po", "pods"), it is watched once.
func (c *Cluster) ResolveTargets(ctx context.Context) ([]ResolvedTarget, error) {
	var out []ResolvedTarget
	taken := follow.Selections{}
	for _, t := range c.Targets {
		kind, err := c.resolveKind(ctx, t.Kind)
		missing, isMissing := errors.AsType[*kube.NoKindError](err)
		switch {
		case isMissing && c.Optional:
			resource, _ := t.Resource()
			kind = listwatch.GuessResource(resource)
		case isMissing && t.Kind == "all": // kubectl get has this word for several types
			return nil, cmdutil.NewFailure(
				missing.Error(), c.env.Say(text.TryTypes, "command", c.env.ProgramName), err)
		case isMissing && c.shouldWaitForKind(t.Kind, missing):
			// The scope of the kind is not known yet. If it turns out to be
			// cluster-scoped, package follow ignores the namespaces.
			const namespaced = true
			for _, s := range c.selections(t, namespaced) {
				out = append(out, ResolvedTarget{Selection: s, Target: t, Missing: missing})
			}
			continue
		case err != nil:
			return nil, err
		case !kind.Watchable && !c.flags.ListOnly:
			message := fmt.Sprintf(
				"Error from server (MethodNotAllowed): the server does not allow this method on the requested resource: watch %s",
				kind)
			return nil, &cmdutil.Failure{
				Code:    cmdutil.ExitError,
				Try:     c.env.Say(text.TryWatchable),
				Message: message,
			}
		}

		for _, s := range c.selections(t, kind.Namespaced) {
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

// selections applies the flags to a target, and returns one selection for each
// namespace.
func (c *Cluster) selections(t Target, namespaced bool) (all []follow.Selection) {
	s := follow.Selection{
		Name:          t.Name,
		LabelSelector: t.selector,
		FieldSelector: cmp.Or(t.fieldSelector, c.flags.FieldSelector),
		Optional:      c.Optional,
	}
	if t.Name == "" {
		s.LabelSelector = cmp.Or(t.selector, c.flags.Selector)
	}
	if !namespaced || t.namespaces == everyNamespace {
		return []follow.Selection{s}
	}

	if t.namespaces == "" {
		s.Scope = c.Scope
	}
	for namespace := range strings.SplitSeq(cmp.Or(t.namespaces, c.Namespaces), ",") {
		s.Namespace = namespace
		all = append(all, s)
	}
	return all
}

// shouldWaitForKind reports whether to wait for a type that the server lacks.
// That is the default if its name contains the group of a custom resource. Other
// types need --wait, and must not be served in another version, because only a
// custom resource can gain a version.
func (c *Cluster) shouldWaitForKind(kind string, missing *kube.NoKindError) bool {
	return c.flags.Wait && missing.Served == "" || hasCustomGroup(kind) && !c.flags.NoWait
}

func (c *Cluster) resolveKind(ctx context.Context, kind string) (kube.Kind, error) {
	resolve := func(ctx context.Context) (kube.Kind, error) { return c.Client.Resolve(ctx, kind) }
	return connect.WithTimeout(ctx, c.env, c.Client, c.flags.Connection.Timeout(), resolve)
}

// kindResolver returns a function that returns the kind of a target. If the kind
// is missing, that function waits until it appears.
func (c *Cluster) kindResolver(
	f ResolvedTarget, onMissing MissingFunc,
) func(context.Context) (kube.Kind, error) {
	return func(ctx context.Context) (kube.Kind, error) {
		if f.Missing == nil {
			return f.Kind, nil
		}

		c.env.LogMessage(text.WaitingForKind, "kind", f.Target.Kind, "reason", f.Missing.Error())
		whileMissing, cancel := context.WithCancel(ctx)
		defer cancel()
		if onMissing != nil {
			go onMissing(whileMissing, f.Target.Kind, f.Namespace, f.Missing)
		}

		var kind kube.Kind
		err := c.poll(ctx, func() bool {
			var err error
			kind, err = c.resolveKind(ctx, f.Target.Kind)
			return err == nil && (kind.Watchable || c.flags.ListOnly)
		})
		if err == nil {
			c.env.LogMessage(text.KindAppeared, "kind", f.Target.Kind)
		}
		return kind, err
	}
}

// checkNamespace rejects a namespace that does not exist, or waits for it with
// --wait. Without permission to read the namespace it reports nothing.
func (c *Cluster) checkNamespace(ctx context.Context, namespace string) error {
	if c.flags.Connection.InPod() {
		return nil
	}

	err := c.getNamespace(ctx, namespace)
	if !apierrors.IsNotFound(err) || !c.flags.Wait {
		return err
	}

	c.env.LogMessage(text.WaitingForNamespace, "namespace", namespace)
	err = c.poll(ctx, func() bool { return c.getNamespace(ctx, namespace) == nil })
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

// poll calls done until it returns true: every second at first, then less often.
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
