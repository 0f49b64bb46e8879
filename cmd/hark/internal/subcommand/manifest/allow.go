package manifest

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/selection"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/kube"
)

// This file parses the flag --allow of "hark manifest".

// knownVerbs are the verbs that --allow accepts.
var knownVerbs = strings.Fields(
	"get list watch create update patch delete deletecollection " +
		"bind escalate impersonate use approve sign attest")

// virtualResources holds the resources that exist only in RBAC rules, so that the
// server's discovery does not list them, each with the verbs that apply to it.
var virtualResources = map[schema.GroupResource][]string{
	{Resource: "users"}:  {"impersonate"},
	{Resource: "groups"}: {"impersonate"},

	{Group: "authentication.k8s.io", Resource: "uids"}:       {"impersonate"},
	{Group: "authentication.k8s.io", Resource: "userextras"}: {"impersonate"},
	{Group: "certificates.k8s.io", Resource: "signers"}:      {"approve", "sign", "attest"},
}

// findVirtual returns the virtual resource that a type stands for in a grant. The
// verbs must fit, because a cluster may also have a real type such as users.
func (g grant) findVirtual(kind string) (schema.GroupResource, bool) {
	for resource, verbs := range virtualResources {
		isNamed := kind == resource.Resource || kind == resource.String()
		if isNamed && sets.New(verbs...).HasAll(g.verbs...) {
			return resource, true
		}
	}
	return schema.GroupResource{}, false
}

// parseTargets parses TYPE[,TYPE…][/NAME][:n=NS,…], and adds the result to g.
func (g *grant) parseTargets(arg string) error {
	// The name of a signer contains a slash, which ParseTargets would refuse.
	kind, name, _ := strings.Cut(arg, "/")
	targets := []selection.Target{{Kind: kind, Name: name}}
	if _, isVirtual := g.findVirtual(kind); !isVirtual || name == "" {
		var err error
		targets, err = selection.ParseTargets([]string{arg})
		if err != nil {
			return err
		}
	}

	for _, t := range targets {
		resource, isVirtual := g.findVirtual(t.Kind)
		switch {
		case !isVirtual:
			g.targets = append(g.targets, t)
		case strings.Contains(arg, ":n="):
			return fmt.Errorf("%s is not namespaced", resource)
		default:
			kind := kube.Kind{GVR: resource.WithVersion("")}
			g.resolved = append(g.resolved, selection.ResolvedTarget{Target: t, Kind: kind})
		}
	}
	return nil
}

// commonSubresources are refused as object names in --allow. A user who writes
// pods/log, as in an RBAC rule, means the subresource and not a pod named
// "log".
var commonSubresources = strings.Fields("status scale finalizers log exec eviction portforward")

// parseGrant parses a value of --allow, which has the form
//
//	VERB,…=TYPE[/NAME][:n=NS,…][:sub=SUBRESOURCE]
func parseGrant(env *cmdutil.Env, value string) (g grant, err error) {
	verbs, arg, _ := strings.Cut(value, "=")
	arg, subresource, hasSubresource := strings.Cut(arg, ":sub=")
	g.verbs = strings.Split(verbs, ",")
	g.subresource = subresource
	err = g.parseTargets(arg)

	// ParseTargets also accepts label and field selectors, which an RBAC rule
	// cannot have. All mistakes get the same error, which shows the right form.
	hasSelector := strings.Contains(arg, ":l=") || strings.Contains(arg, ":f=")

	// The subresource of userextras is a key such as example.com/scope.
	checkSubresource := validation.IsDNS1123Label
	if len(g.targets) == 0 {
		checkSubresource = validation.IsQualifiedName
	}
	hasBadSubresource := hasSubresource && len(checkSubresource(subresource)) > 0
	hasUnknownVerb := slices.ContainsFunc(g.verbs, func(verb string) bool {
		return !slices.Contains(knownVerbs, verb)
	})
	isInvalid := hasSelector || hasBadSubresource || hasUnknownVerb
	if err != nil || isInvalid {
		return g, errors.New(env.Say(text.BadAllow,
			"value", value, "verbs", strings.Join(knownVerbs, ",")))
	}

	// A user who has written :sub= knows how to name a subresource, so a name
	// such as "log" is then really that of an object.
	if hasSubresource {
		return g, nil
	}
	for _, t := range g.targets {
		if slices.Contains(commonSubresources, t.Name) {
			return g, errors.New(env.Say(text.SubresourceAsName, "value", value, "name", t.Name))
		}
	}
	return g, nil
}
