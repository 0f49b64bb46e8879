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
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/controller/finalizer"
)

// checkFinalizer returns a usage error for a bad name.
func (f *Options) checkFinalizer(env *cmdutil.Env, cmd *cobra.Command) error {
	if cmd.Flags().Changed("finalizer") && finalizer.ValidateName(f.Finalizer) != nil {
		return cmdutil.UsageError(env.Say(text.BadFinalizer, "value", f.Finalizer), env.TryHelp(cmd))
	}

	for _, name := range f.formerFinalizers {
		if f.Finalizer == "" || finalizer.ValidateName(name) != nil {
			return cmdutil.UsageError(env.Say(text.BadFormerFinalizer, "value", name),
				env.TryHelp(cmd))
		}
	}
	return nil
}

// checkFinalizerRights fails if the server denies a verb that the finalizer needs.
func (c *clusterSource) checkFinalizerRights(ctx context.Context) error {
	if c.runner.Options.Finalizer == "" {
		return nil
	}

	client := c.cluster.Client
	authorization, err := authorizationclient.NewForConfigAndClient(client.Config(), client.HTTP())
	if err != nil {
		return err
	}

	for _, f := range c.found {
		// Each namespace may grant other permissions, and a failed request
		// names the missing one.
		if f.Scope.BySelector {
			continue
		}

		for _, verb := range []string{"list", "watch", "patch"} {
			question := &authorizationv1.SelfSubjectAccessReview{}
			question.Spec.ResourceAttributes = &authorizationv1.ResourceAttributes{
				Verb:      verb,
				Group:     f.Kind.GVR.Group,
				Resource:  f.Kind.GVR.Resource,
				Namespace: f.Namespace,
				Name:      f.Name,
			}
			ask := func(ctx context.Context) (*authorizationv1.SelfSubjectAccessReview, error) {
				reviews := authorization.SelfSubjectAccessReviews()
				return reviews.Create(ctx, question, metav1.CreateOptions{})
			}
			timeout := c.flags.Selection.Connection.Timeout()
			answer, err := connect.WithTimeout(ctx, c.env, client, timeout, ask)

			// If the review itself fails, the first real request reports a denial.
			if err != nil || answer.Status.Allowed {
				continue
			}

			scope := " -A"
			if f.Namespace != "" {
				scope = " -n " + f.Namespace
			}
			right := verb + " " + path.Join(f.Kind.String(), f.Name) + scope
			return cmdutil.NewFailure(c.env.Say(text.FinalizerForbidden, "right", right),
				"kubectl auth can-i "+right, nil)
		}
	}
	return nil
}
