package root

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
)

func init() {
	// This program writes its last argument as its answer if that is a JSON
	// object, and prints it otherwise.
	roles["last-argument"] = func() {
		last := os.Args[len(os.Args)-1]
		if strings.HasPrefix(last, "{") {
			writeResult(last)
		} else {
			fmt.Println(last)
		}
	}
}

const finalizerFlag = " --finalizer=example.com/x "

// finalizerCluster has one node, a cluster-scoped object.
type finalizerCluster struct{ *cluster }

func newFinalizerCluster(t *testing.T) finalizerCluster {
	c := newCluster(t, harktest.Options{})
	c.do(c.Create(t.Context(), &corev1.Node{
		Name:   "a",
		Labels: map[string]string{"x": "y"},
	}))
	return finalizerCluster{c}
}

// node returns the node from the server. After its deletion, it has only a
// name.
func (c finalizerCluster) node() *corev1.Node {
	n := &corev1.Node{Name: "a"}
	_ = c.Get(c.t.Context(), n)
	return n
}

func (c finalizerCluster) start(flags, answer string) *live {
	return c.run(append(strings.Fields("nodes --backoff=1ms..1ms "+flags+" --"),
		program(c.t, "last-argument"), answer)...)
}

// once runs hark to its end, and checks the exit code and the number of finalizers.
func (c finalizerCluster) once(flags, answer string, code, finalizers int) *live {
	c.t.Helper()
	hark := c.start("--once "+flags, answer)
	if got, left := hark.exit(), c.node().Finalizers; got != code || len(left) != finalizers {
		c.t.Fatalf("exit %d, finalizers %v; want %d and %d\n%s%s",
			got, left, code, finalizers, hark.out, hark.err)
	}
	return hark
}

func TestFinalizer_staysUntilARealCleanupHasFinished(t *testing.T) {
	c := newFinalizerCluster(t)
	const later = `{"requeueAfter":"1h"}`
	c.once(finalizerFlag+"--dry-run", "ok", cmdutil.ExitDone, 0)
	c.once(finalizerFlag, later, cmdutil.ExitDone, 1)

	c.do(c.Delete(t.Context(), c.node()))
	c.once(finalizerFlag+"--dry-run", "ok", cmdutil.ExitDone, 1)
	c.once(finalizerFlag, later, cmdutil.ExitError, 1).says("the cleanup is unfinished")
	c.once(finalizerFlag+"-l other", "ok", cmdutil.ExitDone, 1)
	c.once(finalizerFlag, "ok", cmdutil.ExitDone, 0).prints("a DELETED | ok")
}

func TestFinalizer_wakesObjectsOfTheState(t *testing.T) {
	c := newFinalizerCluster(t)
	t.Chdir(t.TempDir())
	state, park := "--state=state", `{"park":"no"}`
	c.once(state, park, cmdutil.ExitError, 0)
	c.once(state+finalizerFlag, park, cmdutil.ExitError, 1)

	c.do(c.Delete(t.Context(), c.node()))
	c.once(state+finalizerFlag, park, cmdutil.ExitError, 1)
	c.once(state+finalizerFlag, "ok", cmdutil.ExitDone, 0).prints("a DELETED | ok")
}

// roleCluster has the Role "plain", and one whose name {name} refuses.
type roleCluster struct{ *cluster }

const refusedName = "view only"

func newRole(name string, finalizers ...string) *rbacv1.Role {
	return &rbacv1.Role{
		Namespace: "default", Name: name, Labels: map[string]string{"a": "b"}, Finalizers: finalizers,
	}
}

func newRoleCluster(t *testing.T, finalizers ...string) roleCluster {
	c := newCluster(t, harktest.Options{})
	c.do(c.Create(t.Context(), newRole("plain", finalizers...)))
	c.do(c.Create(t.Context(), newRole(refusedName, finalizers...)))
	return roleCluster{c}
}

// once runs hark to its end, with one argument for the program.
func (c roleCluster) once(flags, argument string, code int) *live {
	c.t.Helper()
	words := strings.Fields("roles --once" + finalizerFlag + flags + " --")
	hark := c.run(append(words, program(c.t, "last-argument"), "--", argument)...)
	if got := hark.exit(); got != code {
		c.t.Fatalf("exit %d; want %d\n%s%s", got, code, hark.out, hark.err)
	}
	return hark
}

// wantFinalizers checks a Role. One that is gone has no finalizers.
func (c roleCluster) wantFinalizers(name string, want ...string) {
	c.t.Helper()
	role := newRole(name)
	_ = c.Get(c.t.Context(), role)
	if !slices.Equal(role.Finalizers, want) {
		c.t.Errorf("%q has the finalizers %v; want %v", name, role.Finalizers, want)
	}
}

func TestFinalizer_isNotAddedToAnObjectWithARefusedName(t *testing.T) {
	// With --when, only the cleanup would run the program. The object must be
	// reported all the same, or its deletion would be missed without a word.
	for _, flags := range []string{"", "--state=state", "--when=false"} {
		t.Run(flags, func(t *testing.T) {
			c := newRoleCluster(t)
			t.Chdir(t.TempDir())

			// The second process reads the state of the first.
			for range 2 {
				hark := c.once(flags, "{name}", cmdutil.ExitError)
				hark.says(`"view only" is not safe for {name}`)
				hark.says("1 parked")
				c.wantFinalizers("plain", "example.com/x")
				c.wantFinalizers(refusedName)
			}

			// A command without {name} accepts any name.
			c.once(flags, "{namespace}", cmdutil.ExitDone)
			c.wantFinalizers(refusedName, "example.com/x")
		})
	}
}

func TestFinalizer_reportsARefusedNameOnceAndCountsItsDeletion(t *testing.T) {
	t.Run("gone", func(t *testing.T) { checkRefusedDeletion(t, newRoleCluster(t), "") })
	t.Run("with unselect", func(t *testing.T) {
		checkRefusedDeletion(t, newRoleCluster(t), "-l a=b --on=add,update,delete,unselect")
	})
	t.Run("terminating", func(t *testing.T) {
		checkRefusedDeletion(t, newRoleCluster(t, "example.com/other"), "")
	})
}

func checkRefusedDeletion(t *testing.T, c roleCluster, flags string) {
	words := strings.Fields("roles --resync=1s --workers=1" + finalizerFlag + flags + " --")
	hark := c.run(append(words, program(t, "last-argument"), "{name}")...)
	waitUntil(t, "two resyncs", func() bool { return strings.Count(hark.out.String(), "| plain") > 2 })
	if strings.Count(hark.err.String(), "is not safe") != 1 {
		t.Errorf("want one report of the name:\n%s", hark.err)
	}

	// Events come in order, so the cleanup shows that hark has seen both deletions.
	c.do(c.Delete(t.Context(), newRole(refusedName)))
	c.do(c.Delete(t.Context(), newRole("plain")))
	hark.prints("plain DELETED")
	hark.cancel(cmdutil.ErrTimeUp)
	if code := hark.exit(); code != cmdutil.ExitError {
		t.Fatalf("exit %d; want 1, because a deletion was not handled\n%s", code, hark.err)
	}
	hark.says("1 parked")
}

func TestFinalizer_staysOnAnObjectWithARefusedNameUntilItsCleanup(t *testing.T) {
	const flags = "--former-finalizer=example.com/former"
	for _, finalizer := range []string{"example.com/x", "example.com/former"} {
		t.Run(finalizer, func(t *testing.T) {
			c := newRoleCluster(t, finalizer)
			c.once(flags, "{name}", cmdutil.ExitError).says("1 parked")
			c.wantFinalizers(refusedName, "example.com/x")

			c.do(c.Delete(t.Context(), newRole(refusedName)))
			c.once(flags, "{name}", cmdutil.ExitError).says("1 parked")
			c.wantFinalizers(refusedName, "example.com/x")

			c.once(flags, "ok", cmdutil.ExitDone).prints("view only DELETED | ok")
			c.wantFinalizers(refusedName)
		})
	}
}

func TestFinalizer_ignoresFilters(t *testing.T) {
	for _, flags := range []string{
		"--on=add", "--on=delete,unselect", "--when=false", "--when=false --leader-elect " + leaseNameFlag,
	} {
		t.Run(flags, func(t *testing.T) {
			c := newFinalizerCluster(t)
			hark := c.start("-l x=y"+finalizerFlag+flags, "ok")
			await := func(finalizers int) {
				waitUntil(t, fmt.Sprint(finalizers, " finalizers"), func() bool {
					return len(c.node().Finalizers) == finalizers
				})
			}
			await(1)

			n := c.node()
			n.Labels["x"] = "other"
			c.do(c.Update(t.Context(), n))
			if strings.Contains(flags, "unselect") {
				hark.prints("a UNSELECTED | ok")
			}
			hark.says("no longer matches the selectors, and keeps the finalizer")
			await(1)

			c.do(c.Delete(t.Context(), c.node()))
			n = c.node()
			n.Labels["x"] = "y"
			c.do(c.Update(t.Context(), n))
			await(0)
			hark.prints("a DELETED | ok")
			hark.interrupt()
		})
	}
}

func TestFinalizer_reportsRefusedRequests(t *testing.T) {
	// deny lets skip access reviews pass, and answers the later ones without the
	// field "allowed".
	deny := func(skip int) harktest.Fault {
		return harktest.Fault{
			Resource: "selfsubjectaccessreviews",
			Skip:     skip,
			Code:     201,
			Status:   &metav1.Status{Status: metav1.StatusSuccess},
		}
	}

	for _, test := range []struct {
		flags, want string
		fault       harktest.Fault
	}{
		{"", "can-i list nodes -A --kubeconfig ", deny(0)},
		{"", "can-i watch nodes -A --kubeconfig ", deny(1)},
		{"", "can-i patch nodes -A --kubeconfig ", deny(2)},
		{"", "add finalizer", harktest.Fault{Verb: "patch", Code: 403}},
		{"--when=false", "add finalizer example.com/x", harktest.Fault{Verb: "patch", Code: 403}},
		{"-l other", "no search", harktest.Fault{Resource: "nodes", Code: 400, Message: "no search"}},
	} {
		t.Run(test.want, func(t *testing.T) {
			c := newFinalizerCluster(t)
			c.Inject(test.fault)
			c.once(finalizerFlag+test.flags, "ok", cmdutil.ExitError, 0).says(test.want)
		})
	}
}

func TestManifest_grantsTheRightsOfTheFinalizer(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	got := run(t.Context(), nil, "hark", "manifest", "--kubeconfig", c.kubeconfig,
		"nodes", "--finalizer=a.b/c", "--image", "i", "--", "./x")
	for _, want := range []string{
		"kind: ClusterRole\n",
		"- nodes\n  verbs:\n  - list\n  - watch\n",
		"- nodes\n  verbs:\n  - patch\n",
		"- --finalizer=a.b/c\n",
	} {
		if !strings.Contains(got.out, want) {
			t.Errorf("no %s in\n%s%s", want, got.out, got.err)
		}
	}
}
