package selection

import (
	"context"
	"errors"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/gocampus/hark/kube"
)

// A type has many spellings, such as cm, configmaps and ConfigMap. This file compares
// the targets of a command with those that an earlier one has stored.

// TargetList returns the targets as the user wrote them, sorted and joined by commas.
// The result is stored in users' files, so its format must not change.
func (c *Cluster) TargetList() string {
	var targets []string
	for _, t := range c.Targets {
		targets = append(targets, t.String())
	}
	slices.Sort(targets)
	return strings.Join(targets, ",")
}

// targetIdentity is equal for all spellings of a target.
type targetIdentity struct {
	resource schema.GroupResource
	suffix   string // the name and the options, such as "/web:n=a,b"
}

// HasTargets reports whether a result of TargetList names the same targets as c,
// however their types are spelled. It may ask the server.
func (c *Cluster) HasTargets(ctx context.Context, list string) (bool, error) {
	if list == c.TargetList() {
		return true, nil
	}

	own := sets.Set[targetIdentity]{}
	for _, t := range c.Targets {
		resource, err := c.resourceOf(ctx, t.Kind)
		if err != nil {
			return false, err
		}
		own.Insert(targetIdentity{resource, strings.TrimPrefix(t.String(), t.Kind)})
	}

	// The list cannot be split at its commas, because options have commas too. So
	// each type is followed by the suffix of one of c's targets, or the lists differ.
	found := sets.Set[targetIdentity]{}
	for rest := list + ","; rest != ""; {
		end := strings.IndexAny(rest, "/:,")
		resource, err := c.resourceOf(ctx, rest[:end])
		if err != nil {
			return false, err
		}

		target, ok := longestMatch(own, resource, rest[end:])
		if !ok {
			return false, nil
		}
		found.Insert(target)
		rest = rest[end+len(target.suffix+","):]
	}
	return found.Equal(own), nil
}

// longestMatch returns the target of a resource with the longest suffix with which
// text begins, up to a comma.
func longestMatch(
	targets sets.Set[targetIdentity], resource schema.GroupResource, text string,
) (match targetIdentity, ok bool) {
	for t := range targets {
		matches := t.resource == resource && strings.HasPrefix(text, t.suffix+",")
		if matches && len(t.suffix) >= len(match.suffix) {
			match = t
			ok = true
		}
	}
	return match, ok
}

// resourceOf returns the resource that a type names. If the server lacks the type,
// as it may before a CRD is installed, the type is taken for PLURAL[.VERSION].GROUP.
func (c *Cluster) resourceOf(ctx context.Context, spelling string) (schema.GroupResource, error) {
	kind, err := c.resolveKind(ctx, spelling)
	if _, isMissing := errors.AsType[*kube.NoKindError](err); isMissing {
		resource, _ := Target{Kind: strings.ToLower(spelling)}.Resource()
		return resource.GroupResource(), nil
	}
	return kind.GVR.GroupResource(), err
}
