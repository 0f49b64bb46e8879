package root

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/harktest"
)

func init() { roles["related"] = printRelated }

// printRelated prints the names of the related objects and the last cause. If
// one of them is named "leak", it prints that object's data and fails.
func printRelated() {
	for in := json.NewDecoder(os.Stdin); ; {
		var r struct {
			hook.Request
			Related map[string][]map[string]any `json:"related"`
		}
		if in.Decode(&r) != nil {
			return
		}

		names := map[string][]any{}
		for relation, objects := range r.Related {
			for _, o := range objects {
				name := o["metadata"].(map[string]any)["name"]
				names[relation] = append(names[relation], name)
				if name == "leak" {
					fmt.Fprintln(os.Stderr, "rejected:", o["data"])
					os.Exit(100)
				}
			}
		}

		cause := r.Causes[len(r.Causes)-1]
		fmt.Println(names, cause.Type, cause.Key)
		writeResult(fmt.Sprintf(`{"id":%q}`, r.ID))
	}
}

func (c *cluster) runRelated(args string) *live {
	return c.run(append(strings.Fields(args+" --"), program(c.t, "related"))...)
}

func (c *cluster) createSecret(namespace, name string, owners ...metav1.OwnerReference) *corev1.Secret {
	s := &corev1.Secret{
		Namespace: namespace, Name: name, OwnerReferences: owners,
		Data: map[string][]byte{"password": []byte("opensesame12")},
	}
	c.do(c.Create(c.t.Context(), s))
	return s
}

func TestRelated_runsTheObjectsOfEachRelation(t *testing.T) {
	for _, flags := range []string{"", "--stream", "--leader-elect " + leaseNameFlag, "--shards=2 " + leaseNameFlag} {
		t.Run(flags, func(t *testing.T) {
			c := newCluster(t, harktest.Options{})
			a, b := pod("a"), pod("b")
			b.Namespace = "kube-system"
			c.do(c.Create(t.Context(), a))
			c.do(c.Create(t.Context(), b))
			c.createPod("skipped")
			source := c.createSecret("kube-public", "source")

			hark := c.runRelated(`pods:n=default,kube-system --field-selector spec.nodeName!=x --when object.metadata.name!="skipped"
				--related all=secret/source:n=kube-public --related namespace=secret/local --related owned=secrets ` + flags)
			hark.prints("/a ADDED | map[all:[source]] ADDED <nil>\n")
			hark.prints("/b ADDED | map[all:[source]] ADDED <nil>\n")

			// An owner must be in the namespace of its child, so "forged" causes no
			// run.
			owner := *metav1.NewControllerRef(a, corev1.SchemeGroupVersion.WithKind("Pod"))
			c.createSecret("kube-system", "forged", owner)
			c.createSecret("default", "child", owner)
			hark.prints("/a MODIFIED | map[all:[source] owned:[child]] ADDED secrets/default/child\n")

			c.createSecret("kube-system", "local")
			hark.prints("/b MODIFIED | map[all:[source] namespace:[local]] ADDED secrets/kube-system/local\n")

			c.do(c.Delete(t.Context(), source))
			hark.prints("/a MODIFIED | map[owned:[child]] DELETED secrets/kube-public/source\n")
			hark.prints("/b MODIFIED | map[namespace:[local]] DELETED secrets/kube-public/source\n")

			if code := hark.interrupt(); code != cmdutil.ExitDone || strings.Count(hark.lines(), "\n") != 6 {
				t.Errorf("exit %d; want 0 and 6 runs\n%s%s", code, hark.out, hark.err)
			}
		})
	}
}

// usingSecret returns a pod that references a Secret.
func usingSecret(name, secret string) *corev1.Pod {
	p := pod(name)
	p.Spec.ImagePullSecrets = []corev1.LocalObjectReference{{Name: secret}}
	return p
}

func TestReferenced_givesAndFollowsOnlyTheNamedObjects(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	a := usingSecret("a", "one")
	c.do(c.Create(t.Context(), a))
	c.do(c.Create(t.Context(), usingSecret("b", "two")))
	one := c.createSecret("default", "one")

	// Pod a contains these names too, but only as part of a string and as the
	// name of a field. Neither is a reference.
	c.createSecret("default", "on")
	c.createSecret("default", "spec")

	hark := c.runRelated("pods -A --related referenced=secrets")
	hark.prints("/a ADDED | map[referenced:[one]] ADDED <nil>\n")
	hark.prints("/b ADDED | map[] ADDED <nil>\n")

	// Of these three Secrets, only the last is referenced.
	c.createSecret("default", "unused")
	c.createSecret("kube-system", "one")
	two := c.createSecret("default", "two")
	hark.prints("/b MODIFIED | map[referenced:[two]] ADDED secrets/default/two\n")

	c.do(c.Change(t.Context(), a, func() { a.Annotations = map[string]string{"also": "two"} }))
	hark.prints("/a MODIFIED | map[referenced:[one two]] MODIFIED <nil>\n")

	c.do(c.Delete(t.Context(), one))
	hark.prints("/a MODIFIED | map[referenced:[two]] DELETED secrets/default/one\n")

	c.do(c.Change(t.Context(), two, func() { two.Data = nil }))
	hark.prints("/a MODIFIED | map[referenced:[two]] MODIFIED secrets/default/two\n")
	hark.prints("/b MODIFIED | map[referenced:[two]] MODIFIED secrets/default/two\n")

	if code := hark.interrupt(); code != cmdutil.ExitDone || strings.Count(hark.lines(), "\n") != 7 {
		t.Errorf("exit %d; want 0 and 7 runs\n%s%s", code, hark.out, hark.err)
	}
}

func TestReferenced_losesNoChangeThatOvertakesItsReference(t *testing.T) {
	for _, late := range []string{"pods", "secrets"} {
		t.Run(late, func(t *testing.T) {
			c := newCluster(t, harktest.Options{})
			a := pod("a")
			c.do(c.Create(t.Context(), a))
			hark := c.runRelated("pods --related referenced=secrets")
			hark.prints("/a ADDED | map[] ADDED <nil>\n")

			c.Inject(harktest.Fault{Resource: late, EventDelay: 500 * time.Millisecond})
			c.do(c.Change(t.Context(), a, func() { a.Annotations = map[string]string{"uses": "one"} }))
			c.createSecret("default", "one")
			hark.prints("/a MODIFIED | map[referenced:[one]] ")
		})
	}
}

func TestRelated_runsNothingUntilTheObjectsAreKnown(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createPod("a")
	c.createSecret("default", "source")
	c.Inject(harktest.Fault{Resource: "secrets", Code: 403, Message: "no secrets for you"})

	for _, flags := range []string{"--once", "--for=1s"} {
		hark := c.runRelated("pods --related all=secrets " + flags)
		if code := hark.exit(); code != cmdutil.ExitError || hark.lines() != "" {
			t.Errorf("%s: exit %d; want 1 and no run\n%s%s", flags, code, hark.out, hark.err)
		}
		if flags == "--once" {
			hark.says("kubectl auth can-i")
		}
	}
}

func TestRelated_hidesSecretsAndKeepsObjectsParked(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createPod("a")
	c.createSecret("default", "leak")
	t.Chdir(t.TempDir())
	const state = "state"

	// The second command finds the object parked in the state file.
	for _, runs := range []string{"(1 run)", "(0 runs)"} {
		hark := c.runRelated("pods --once --related all=secrets --related namespace=cm/absent --state " + state)
		hark.exit()
		// "b3BlbnNlc2FtZTEy" is the Secret's password in base64.
		if got := hark.err.String() + read(t, state); !strings.Contains(got, runs) ||
			!strings.Contains(got, "rejected:") ||
			strings.Contains(got, "b3BlbnNlc2FtZTEy") {
			t.Errorf("want %s, and the error without the value:\n%s", runs, got)
		}
	}
}

func TestRelated_rejectsWhatCannotWork(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	for args, want := range map[string]string{
		"pods --related secrets":                        "must be owned=TYPE",
		"pods --related all=cm:x=1":                     "unknown option",
		"pods --related all=cm --on delete":             "needs add",
		"pods --related all=cm --related all=cm/a":      "can select the same",
		"pods --related referenced=cm --on add":         "put update into --on",
		"pods --related referenced=cm --when old==null": "do not use old",
		"pods --related referenced=nodes":               "cluster-scoped",
		"pods --related owned=nodes":                    "cluster-scoped",
		"nodes --related namespace=pods":                "cluster-scoped",
	} {
		hark := c.runRelated(args)
		if code := hark.exit(); code != cmdutil.ExitUsage || !strings.Contains(hark.err.String(), want) {
			t.Errorf("%s: exit %d; want 2 and %q\n%s", args, code, want, hark.err)
		}
	}
}

func TestRelated_namesTheCauseInADryRun(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createPod("a")
	hark := c.runRelated("pods --dry-run --related all=secrets")
	hark.prints("ADDED (initial)")

	c.createSecret("default", "source")
	hark.prints("    secrets/default/source ADDED\n")
}
