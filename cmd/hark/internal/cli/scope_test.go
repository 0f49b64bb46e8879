package cli

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/cmd/hark/internal/cli/cmdutil"
	"github.com/gocampus/hark/harktest"
)

const selectWeb = "--namespace-selector=team=web"

func mapIn(namespace string) *corev1.ConfigMap {
	return &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "a", Labels: map[string]string{"on": ""}}}
}

// createTenant creates a namespace of a team, with the ConfigMap a.
func (c *cluster) createTenant(name, team string) {
	c.t.Helper()
	c.do(c.Create(c.t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}))
	c.do(c.Create(c.t.Context(), mapIn(name)))
	c.setTeam(name, team)
}

func (c *cluster) setTeam(name, team string) {
	c.t.Helper()
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}
	c.do(c.Change(c.t.Context(), namespace, func() { namespace.Labels = map[string]string{"team": team} }))
}

func (c *cluster) changeMap(namespace, value string) {
	c.t.Helper()
	m := mapIn(namespace)
	c.do(c.Change(c.t.Context(), m, func() { m.Data = map[string]string{"v": value} }))
}

func (c *cluster) forbid(resource, namespace string) (lift func()) {
	return c.Inject(harktest.Fault{Resource: resource, Namespace: namespace, Code: http.StatusForbidden, Message: "no Role"})
}

// printsTimes waits until standard output has a text so often.
func (l *live) printsTimes(n int, text string) {
	l.t.Helper()
	l.until(l.out, fmt.Sprint(n, " times ", text), func(out string) bool { return strings.Count(out, text) == n })
}

// wantExit checks an exit code, and that standard error has some texts.
func (l *live) wantExit(got, want int, texts ...string) {
	l.t.Helper()
	isMissing := func(text string) bool { return !strings.Contains(l.err.String(), text) }
	if got != want || slices.ContainsFunc(texts, isMissing) {
		l.t.Errorf("exit %d; want %d and %q\n%s%s", got, want, texts, l.out, l.err)
	}
}

func (l *live) wantNoOutput(texts ...string) {
	l.t.Helper()
	for _, text := range texts {
		if strings.Contains(l.out.String(), text) {
			l.t.Errorf("stdout has %q:\n%s", text, l.out)
		}
	}
}

func TestNamespaceSelector_watchPrintsNoDeletionForANamespaceThatLeaves(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createTenant("shop", "web")
	c.createTenant("blog", "db")
	hark := c.watch("configmaps", selectWeb).listens(1)
	hark.says("events in the namespaces with team=web")
	hark.prints("shop/a")
	hark.wantNoOutput("blog")
	c.setTeam("shop", "db")
	hark.says("the namespace shop no longer matches team=web")
	c.setTeam("blog", "web")
	hark.says("the namespace blog matches team=web now")
	hark.prints("blog/a")
	hark.wantNoOutput("Deleted")
	c.do(c.Delete(t.Context(), mapIn("blog")))
	hark.printsTimes(1, "Deleted")
	hark.wantExit(hark.interrupt(), cmdutil.ExitDone)
}

func TestNamespaceSelector_watchFailsIfANamespaceWasNeverListed(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createTenant("shop", "web")
	c.forbid("configmaps", "shop")
	hark := c.watch("configmaps", selectWeb, "--for=500ms")
	hark.wantExit(hark.exit(), cmdutil.ExitError)
}

func TestNamespaceSelector_runFollowsLabelsWithoutADeletion(t *testing.T) {
	for _, flags := range []string{"", "--leader-elect", "-l on --on add,update,delete,unselect", "--related owned=secrets"} {
		t.Run(flags, func(t *testing.T) {
			c := newCluster(t, harktest.Options{})
			c.createTenant("shop", "web")
			c.createTenant("blog", "db")
			hark := c.runRelated("configmaps --workers=1 " + selectWeb + " " + flags)
			hark.prints("shop/a ADDED")
			hark.wantNoOutput("blog")
			c.setTeam("shop", "db")
			c.setTeam("blog", "web")
			hark.prints("blog/a ADDED") // with one worker, the run in shop has ended and its namespace can leave
			c.changeMap("shop", "1")
			c.changeMap("blog", "1")
			hark.prints("blog/a MODIFIED")
			c.setTeam("shop", "web")
			hark.printsTimes(2, "shop/a ADDED")
			hark.wantExit(hark.interrupt(), cmdutil.ExitDone, "in the namespaces with team=web", "2 objects: 2 done (4 runs)")
			hark.wantNoOutput("DELETED", "UNSELECTED", "shop/a MODIFIED")
		})
	}
}

func TestNamespaceSelector_aForbiddenNamespaceStopsOnlyItsKeys(t *testing.T) {
	for resource, kind := range map[string]string{"configmaps": "ConfigMap", "secrets": "Secret"} {
		t.Run(resource, func(t *testing.T) {
			c := newCluster(t, harktest.Options{})
			c.createTenant("shop", "web")
			c.createTenant("blog", "web")
			lift := c.forbid(resource, "blog")
			const args = "configmaps --related namespace=secrets " + selectWeb

			once := c.runRelated(args + " --once")
			once.wantExit(once.exit(), cmdutil.ExitError, "1 done", "a type is not listed there: blog")
			once.wantNoOutput("blog")
			strict := c.runRelated(args + " --no-wait")
			strict.wantExit(strict.exit(), cmdutil.ExitError, "can-i list "+resource+" -n blog")

			hark := c.runRelated(args)
			waiting := c.runRelated(args + " --once --wait")
			for _, l := range []*live{hark, waiting} {
				l.says(kind + " in namespace=blog: forbidden")
				l.says("no Role")
				l.prints("shop/a ADDED")
				l.wantNoOutput("blog")
			}
			lift()
			hark.prints("blog/a ADDED")
			hark.wantExit(hark.interrupt(), cmdutil.ExitDone, "2 done (2 runs)")
			waiting.wantExit(waiting.exit(), cmdutil.ExitDone, "2 done (2 runs)")
		})
	}
}

func TestNamespaceSelector_namesTheMissingRightForNamespaces(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.forbid("namespaces", "")
	once := c.runRelated("configmaps --once " + selectWeb)
	once.wantExit(once.exit(), cmdutil.ExitError, "can-i list namespaces")
	hark := c.runRelated("configmaps " + selectWeb)
	hark.says("Namespace: forbidden")
	hark.wantExit(hark.interrupt(), cmdutil.ExitError, "before it had listed")
}

func TestNamespaceSelector_limitsRelatedObjectsAndAllRequests(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	for name, team := range map[string]string{"shop": "web", "blog": "db", "wiki": "db"} {
		c.createTenant(name, team)
		c.createSecret(name, "of-"+name)
	}
	hark := c.runRelated("configmaps -l on --related all=secrets --related all=cm:n=wiki --finalizer example.com/f " + selectWeb)
	hark.prints("shop/a ADDED | map[all:[a of-shop]]")
	c.setTeam("blog", "web")
	hark.prints("blog/a ADDED | map[all:[a of-blog of-shop]]")
	hark.prints("shop/a MODIFIED | map[all:[a of-blog of-shop]]")
	c.setTeam("blog", "db")
	hark.prints("shop/a MODIFIED | map[all:[a of-shop]] MODIFIED <nil>")
	hark.says("the namespace blog is no longer watched, and its objects keep the finalizer: a (1 in all)")

	c.do(c.Delete(t.Context(), mapIn("blog")))
	hark.wantNoOutput("DELETED")
	c.setTeam("blog", "web")
	hark.prints("blog/a DELETED")
	for _, r := range c.Requests() {
		isNamespaced := r.Resource == "configmaps" || r.Resource == "secrets"
		if isNamespaced && r.Namespace == "" {
			t.Errorf("%s of %s in all namespaces; a Role must be enough", r.Verb, r.Resource)
		}
	}
}

func TestNamespaceSelector_sharesAWatchAndFiltersRelatedObjects(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	for n := range 20 {
		c.do(c.Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("n", n), Labels: map[string]string{"team": "web"}}}))
	}
	c.createTenant("shop", "web")
	c.createSecret("n1", "inside")
	c.createSecret("default", "outside")
	hark := c.runRelated("configmaps --related all=secrets " + selectWeb)
	hark.prints("shop/a ADDED | map[all:[inside]]")
	c.changeMap("shop", "1")
	hark.prints("shop/a MODIFIED | map[all:[inside]]")
}

func TestNamespaceSelector_startsNoRunWithAPartOfAllRelatedObjects(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createTenant("shop", "web")
	c.createTenant("blog", "web")
	c.createSecret("blog", "key")
	lift := c.forbid("secrets", "blog")
	hark := c.runRelated("configmaps --related all=secrets " + selectWeb)
	hark.says(`not started: the related objects are not known: secrets: the namespace "blog" cannot be listed`)
	lift()
	hark.prints("shop/a ADDED")
	hark.wantNoOutput("map[]")
}

func TestNamespaceSelector_belongsToTheState(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createTenant("shop", "web")
	state := filepath.Join(t.TempDir(), "state")
	runOnce := func(selection string, want string) {
		t.Helper()
		hark := c.run("configmaps", selection, "--once", "--max-tries=1", "--state", state, "--", program(t, "refusing"))
		hark.wantExit(hark.exit(), cmdutil.ExitError, want)
	}
	runOnce(selectWeb, "1 parked (1 run)")
	runOnce("-A", `namespaceSelector "team=web", not ""`)
	lift := c.forbid("configmaps", "shop")
	runOnce(selectWeb, "not listed there: shop")
	lift()
	runOnce(selectWeb, "1 parked (0 runs)")
}

func TestNamespaceSelector_rejectsWhatCannotWork(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	for args, want := range map[string]string{
		"pods -A " + selectWeb:           "--all-namespaces exclude each other",
		"pods -n a " + selectWeb:         "--namespace exclude each other",
		"pods --lang zh -A " + selectWeb: "不能与 --all-namespaces 合用",
		"pods --namespace-selector=":     "must not be empty",
		"pods --namespace-selector=a=(":  `--namespace-selector "a=("`,
		"namespaces " + selectWeb:        "applies to no type",
		"pods:n=default " + selectWeb:    "applies to no type",
	} {
		for _, hark := range []*live{c.runRelated(args), c.watch(strings.Fields(args)...)} {
			hark.wantExit(hark.exit(), cmdutil.ExitUsage, want)
		}
	}
}
