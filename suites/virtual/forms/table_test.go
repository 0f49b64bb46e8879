package forms_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/kube"
)

// user is the code that gets the objects.
type user string

const (
	// handler is an event handler of an informer.
	handler user = "informer"
	// reconciler is a controller of the objects.
	reconciler user = "controller"
	// reader is a controller of ConfigMaps. Each reconcile gets the object with
	// its key, by hark.Reads.
	reader user = "reader"
)

var users = []user{handler, reconciler, reader}

// choice is the option that chooses the namespaces.
type choice int

const (
	byDefault choice = iota
	byName
	bySelector
	bySet
	byShard
)

// These namespaces contain objects, and each is in a different shard. Every
// scope includes shop, but only the scope of all namespaces starts with admin.
const (
	shop  = "shop"
	blog  = "blog"
	admin = "admin"
)

type scope struct {
	name   string
	choice choice
	// namespaces are those with objects that are in the scope at the start.
	namespaces []string
	// empty is the number of further namespaces in the scope.
	empty int
}

// enoughToShare is more than the 16 namespaces that a selector or a set watches
// one by one.
const enoughToShare = 17

var scopes = []scope{
	{"all", byDefault, []string{admin, blog, shop}, 0},
	{"one name", byName, []string{shop}, 0},
	{"names", byName, []string{blog, shop}, 0},
	{"many names", byName, []string{blog, shop}, enoughToShare},
	{"selector", bySelector, []string{blog, shop}, 0},
	{"set", bySet, []string{blog, shop}, 0},
	{"large set", bySet, []string{blog, shop}, enoughToShare},
	{"shards", byShard, []string{blog, shop}, 0},
}

func (s scope) allNamespaces() []string {
	all := slices.Clone(s.namespaces)
	for n := range s.empty {
		all = append(all, fmt.Sprint("empty-", n))
	}
	return all
}

// form is how objects are kept. It has a Go type for a namespaced kind, and one
// for a cluster-scoped kind.
type form struct {
	name           string
	secrets, nodes goType
	onDemand       bool
}

var forms = []form{
	{name: "whole", secrets: typed[corev1.Secret]{}, nodes: typed[corev1.Node]{}},
	{name: "view", secrets: typed[view[corev1.Secret]]{}, nodes: typed[view[corev1.Node]]{}},
	{name: "metadata", secrets: metadataOf("Secret"), nodes: metadataOf("Node")},
	{name: "on demand", secrets: typed[corev1.Secret]{}, nodes: typed[corev1.Node]{}, onDemand: true},
}

type view[K any] struct {
	kube.View[K]
	Metadata struct {
		Namespace   string            `json:"namespace"`
		Name        string            `json:"name"`
		Annotations map[string]string `json:"annotations"`
	} `json:"metadata"`
}

func metadataOf(kind string) goType {
	return typed[metav1.PartialObjectMetadata]{schema.GroupVersionKind{Version: "v1", Kind: kind}}
}

// combination is one cell of the table.
type combination struct {
	user  user
	scope scope
	form  form
}

// condition selects combinations.
type condition func(combination) bool

// exists reports whether Hark's API offers a combination.
func exists(c combination) bool {
	if c.form.onDemand {
		return c.user == reader
	}
	return c.user != handler || c.scope.choice != byShard
}

func hasOutside(c combination) bool { return c.scope.choice != byDefault }

func canChange(c combination) bool {
	return slices.Contains([]choice{bySelector, bySet, byShard}, c.scope.choice)
}

// hasSeveralRoles selects the scopes that can work with a Role in each of
// several namespaces.
func hasSeveralRoles(c combination) bool {
	needsClusterRole := c.scope.choice == byDefault || c.scope.choice == byShard
	return !needsClusterRole && len(c.scope.namespaces) > 1
}

func hasOneWatch(c combination) bool { return !hasSeveralRoles(c) }

func isReconciler(c combination) bool { return c.user == reconciler }

func isReader(c combination) bool { return c.user == reader }

// forEach runs a test in a new world for each combination that meets all
// conditions.
func forEach(t *testing.T, test func(*world), conditions ...condition) {
	conditions = append(conditions, exists)
	for _, user := range users {
		for _, scope := range scopes {
			for _, form := range forms {
				c := combination{user, scope, form}
				if slices.ContainsFunc(conditions, func(holds condition) bool { return !holds(c) }) {
					continue
				}

				t.Run(fmt.Sprintf("%s/%s/%s", user, scope.name, form.name), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { test(newWorld(t, c)) })
				})
			}
		}
	}
}
