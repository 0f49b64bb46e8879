package run

import (
	"context"
	"path"

	"github.com/spf13/cobra"
	authorizationv1 "k8s.io/api/authorization/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	authorizationclient "k8s.io/client-go/kubernetes/typed/authorization/v1"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/cmd/hark/internal/console"
	"github.com/gocampus/hark/cmd/hark/internal/selection"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/controller/finalizer"
)

// This file defines and checks the flag --finalizer of "hark run". It keeps a
// deleted object in the cluster until the user's program has handled the
// deletion. Package engine adds the finalizer to the objects, and removes it.

// addFinalizerFlags adds --finalizer and --former-finalizer to a command.
func (f *Options) addFinalizerFlags(env *cmdutil.Env, cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.Finalizer, "finalizer", "", env.Pick(
		"Keep each object until CMD has handled its deletion, with a finalizer of this `name`",
		"给对象加上此`名字`的 finalizer，CMD 清理成功后对象才会被删除"))
	cmd.Flags().StringArrayVar(&f.formerFinalizers, "former-finalizer", nil, env.Pick(
		"Earlier `name` of --finalizer: hark replaces it, and cleans up its objects too; can be repeated",
		"--finalizer 以前用过的`名字`；hark 会替换它，并照常清理带有它的对象；可重复指定"))
}

// checkFinalizer returns a usage error if a name is invalid, or if
// --former-finalizer is given without --finalizer.
func (f *Options) checkFinalizer(env *cmdutil.Env, cmd *cobra.Command) error {
	if cmd.Flags().Changed("finalizer") && finalizer.ValidateName(f.Finalizer) != nil {
		return cmdutil.UsageError(env.Say(text.BadFinalizer, "value", f.Finalizer), env.TryHelp(cmd))
	}

	for _, name := range f.formerFinalizers {
		if f.Finalizer == "" || finalizer.ValidateName(name) != nil {
			message := env.Say(text.BadFormerFinalizer, "value", name)
			return cmdutil.UsageError(message, env.TryHelp(cmd))
		}
	}
	return nil
}

// checkFinalizerPermissions returns an error if the server says that this
// process may not list, watch or patch a primary target, which is one that the
// program runs for. The finalizer needs all three verbs. Without a finalizer,
// as in a dry run, nothing is checked.
func (c *clusterSource) checkFinalizerPermissions(ctx context.Context) error {
	if c.runner.Options.Finalizer == "" {
		return nil
	}

	client := c.cluster.Client
	authorization, err := authorizationclient.NewForConfigAndClient(client.Config(), client.HTTP())
	if err != nil {
		return err
	}
	reviews := authorization.SelfSubjectAccessReviews()

	for _, target := range c.primary {
		// With --namespace-selector, the namespaces are not known yet, and each may
		// grant different permissions. So it is left to the real requests to report
		// a missing one.
		if target.Scope.BySelector {
			continue
		}
		for _, verb := range []string{"list", "watch", "patch"} {
			if c.isDenied(ctx, reviews, verb, target) {
				return c.deniedError(verb, target)
			}
		}
	}
	return nil
}

// isDenied asks the server about a verb on a target, and reports whether the
// server denies it. If the review itself fails, isDenied returns false, and
// leaves it to the first real request to report a denial.
func (c *clusterSource) isDenied(
	ctx context.Context, reviews authorizationclient.SelfSubjectAccessReviewInterface,
	verb string, target selection.ResolvedTarget,
) bool {
	question := &authorizationv1.SelfSubjectAccessReview{}
	question.Spec.ResourceAttributes = &authorizationv1.ResourceAttributes{
		Verb:      verb,
		Group:     target.Kind.GVR.Group,
		Resource:  target.Kind.GVR.Resource,
		Namespace: target.Namespace,
		Name:      target.Name,
	}
	ask := func(ctx context.Context) (*authorizationv1.SelfSubjectAccessReview, error) {
		return reviews.Create(ctx, question, metav1.CreateOptions{})
	}

	timeout := c.flags.Selection.Connection.Timeout()
	answer, err := connect.WithTimeout(ctx, c.env, c.cluster.Client, timeout, ask)
	return err == nil && !answer.Status.Allowed
}

// deniedError returns an error that names a missing permission in the syntax of
// "kubectl auth can-i".
func (c *clusterSource) deniedError(verb string, target selection.ResolvedTarget) error {
	scope := " -A"
	if target.Namespace != "" {
		scope = " -n " + console.Quote(target.Namespace)
	}
	permission := verb + " " + console.Quote(path.Join(target.Kind.String(), target.Name)) + scope

	message := c.env.Say(text.FinalizerForbidden, "right", permission)
	return cmdutil.NewFailure(message, "kubectl auth can-i "+permission+c.env.KubectlFlags, nil)
}
