package root

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/randtest"
)

const selectWeb = "--namespace-selector=team=web"

func mapIn(namespace string) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		Namespace: namespace,
		Name:      "a",
		Labels:    map[string]string{"on": ""},
	}
}

// createTenant creates a namespace of a team, with the ConfigMap a.
func (c *cluster) createTenant(name, team string) {
	c.t.Helper()
	c.do(c.Create(c.t.Context(), &corev1.Namespace{Name: name}))
	c.do(c.Create(c.t.Context(), mapIn(name)))
	c.setTeam(name, team)
}

func (c *cluster) setTeam(name, team string) {
	c.t.Helper()
	namespace := &corev1.Namespace{Name: name}
	c.do(c.Change(c.t.Context(), namespace, func() { namespace.Labels = map[string]string{"team": team} }))
}

func (c *cluster) changeMap(namespace, value string) {
	c.t.Helper()
	m := mapIn(namespace)
	c.do(c.Change(c.t.Context(), m, func() { m.Data = map[string]string{"v": value} }))
}

func (c *cluster) forbid(resource, namespace string) (lift func()) {
	return c.Inject(harktest.Fault{
		Resource:  resource,
		Namespace: namespace,
		Code:      http.StatusForbidden,
		Message:   "no Role",
	})
}

// printsTimes waits until standard output contains a text exactly n times.
func (l *live) printsTimes(n int, text string) {
	l.t.Helper()
	l.until(l.out, fmt.Sprint(n, " times ", text), func(out string) bool {
		return strings.Count(out, text) == n
	})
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
	for _, flags := range []string{
		"", "--leader-elect " + leaseNameFlag, "-l on --on add,update,delete,unselect", "--related owned=secrets",
	} {
		t.Run(flags, func(t *testing.T) {
			c := newCluster(t, harktest.Options{})
			c.createTenant("shop", "web")
			c.createTenant("blog", "db")

			hark := c.runRelated("configmaps --workers=1 " + selectWeb + " " + flags)
			hark.prints("shop/a ADDED")
			hark.wantNoOutput("blog")

			c.setTeam("shop", "db")
			c.setTeam("blog", "web")

			// There is one worker, so this run shows that the one in shop has ended
			// and that its namespace can leave.
			hark.prints("blog/a ADDED")

			c.changeMap("shop", "1")
			c.changeMap("blog", "1")
			hark.prints("blog/a MODIFIED")

			c.setTeam("shop", "web")
			hark.printsTimes(2, "shop/a ADDED")

			hark.wantExit(hark.interrupt(), cmdutil.ExitDone,
				"in the namespaces with team=web", "2 objects: 2 done (4 runs)")
			hark.wantNoOutput("DELETED", "UNSELECTED", "shop/a MODIFIED")
		})
	}
}

func TestNamespaces_oneThatIsForbiddenStopsOnlyItsKeys(t *testing.T) {
	for _, test := range [][3]string{
		{"configmaps", "ConfigMap", selectWeb},
		{"secrets", "Secret", selectWeb},
		{"configmaps", "ConfigMap", "-n shop,blog"},
		{"secrets", "Secret", "-n shop,blog"},
	} {
		resource, kind, namespaces := test[0], test[1], test[2]
		t.Run(resource+" "+namespaces, func(t *testing.T) {
			c := newCluster(t, harktest.Options{})
			c.createTenant("shop", "web")
			c.createTenant("blog", "web")
			lift := c.forbid(resource, "blog")
			args := "configmaps --related namespace=secrets " + namespaces

			once := c.runRelated(args + " --once")
			once.wantExit(once.exit(), cmdutil.ExitError, "1 done", "a type could not be listed there: blog")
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

	hark := c.runRelated("configmaps -l on --related all=secrets --related all=cm:n=wiki " +
		"--finalizer example.com/f " + selectWeb)
	hark.prints("shop/a ADDED | map[all:[a of-shop]]")

	c.setTeam("blog", "web")
	hark.prints("blog/a ADDED | map[all:[a of-blog of-shop]]")
	hark.prints("shop/a MODIFIED | map[all:[a of-blog of-shop]]")

	c.setTeam("blog", "db")
	hark.prints("shop/a MODIFIED | map[all:[a of-shop]] MODIFIED <nil>")
	hark.says("the namespace blog is no longer watched, and its objects keep the finalizer: a (1 in all)")

	// A deletion in a namespace that has left is handled when it is selected
	// again. The run for a later change gives a premature one time to show.
	c.do(c.Delete(t.Context(), mapIn("blog")))
	c.createSecret("shop", "second")
	hark.prints("shop/a MODIFIED | map[all:[a of-shop second]]")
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
		c.do(c.Create(t.Context(), &corev1.Namespace{
			Name:   fmt.Sprint("n", n),
			Labels: map[string]string{"team": "web"},
		}))
	}
	c.createTenant("shop", "web")
	c.createSecret("n1", "inside")
	c.createSecret("default", "outside")

	hark := c.runRelated("configmaps --related all=secrets " + selectWeb)
	hark.prints("shop/a ADDED | map[all:[inside]]")

	c.changeMap("shop", "1")
	hark.prints("shop/a MODIFIED | map[all:[inside]]")

	isShared := func(r harktest.Request) bool { return r.Resource == "secrets" && r.Namespace == "" }
	if !slices.ContainsFunc(c.Requests(), isShared) {
		t.Error("no request for the Secrets of all namespaces; want a shared watch")
	}
}

func TestNamespaceSelector_startsNoRunWithAPartOfAllRelatedObjects(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createTenant("shop", "web")
	c.createTenant("blog", "web")
	c.createSecret("blog", "key")
	lift := c.forbid("secrets", "blog")

	hark := c.runRelated("configmaps --related all=secrets --dash 127.0.0.1:0 " + selectWeb)
	waitInspect(t,
		regexp.MustCompile(`waiting .*the related objects are not known: secrets: .* not synced in the namespace "blog"`),
		hark.dashAddress())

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
		hark := c.run("configmaps", selection, "--once", "--max-tries=1", "--state", state,
			"--", program(t, "refusing"))
		hark.wantExit(hark.exit(), cmdutil.ExitError, want)
	}

	runOnce(selectWeb, "1 parked (1 run)")
	runOnce("-A", `namespaceSelector "team=web", not ""`)

	lift := c.forbid("configmaps", "shop")
	runOnce(selectWeb, "can-i list configmaps -n shop")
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

func TestDivideCache_keepsOnlyTheNamespacesOfItsShards(t *testing.T) {
	randtest.SkipIfShort(t)
	for _, selection := range []string{"-A", selectWeb} {
		t.Run(selection, func(t *testing.T) {
			c := newCluster(t, harktest.Options{})
			const tenants = 12
			for n := range tenants {
				c.createTenant(fmt.Sprint("n", n), "web")
				c.createSecret(fmt.Sprint("n", n), "local")
			}

			args := "configmaps --shards 4 --divide-cache --leader-elect-resource-name x " +
				"--leader-elect-retry-period 50ms --dash 127.0.0.1:0 " +
				"--related namespace=secrets --related all=secret/local " + selection
			first := c.runRelated(args)
			first.printsTimes(tenants, "/a ADDED")

			// The two processes divide the caches, except the one for the relation
			// "all", which each needs in full.
			second := c.runRelated(args)
			waitUntil(t, "divided caches", func() bool {
				a, b := first.cachedObjects(), second.cachedObjects()
				isDivided := func(name string) bool {
					return a[name] > 0 && b[name] > 0 && a[name]+b[name] == tenants
				}
				const whole = "secrets metadata.name=local"
				return isDivided("configmaps") && isDivided("secrets") &&
					a[whole] == tenants && b[whole] == tenants
			})

			first.wantExit(first.interrupt(), cmdutil.ExitDone)
			for n := range tenants {
				second.prints(fmt.Sprint("n", n, "/a ADDED"))
			}

			want := "| map[all:[local" + strings.Repeat(" local", tenants-1) + "] namespace:[local]]"
			for line := range strings.Lines(first.lines() + second.lines()) {
				if !strings.Contains(line, want) || strings.Contains(line, "DELETED") {
					t.Errorf("%s; want no deletion, and %s", line, want)
				}
			}
		})
	}
}

// cachedObjects asks the dashboard for the sizes of the informers, by resource and selectors.
func (l *live) cachedObjects() map[string]int {
	l.t.Helper()
	address := regexp.MustCompile(`http://127.0.0.1:\d+`)
	l.until(l.err, "dashboard", address.MatchString)
	got := run(l.t.Context(), nil, "hark", "inspect", address.FindString(l.err.String()), "-o", "json")

	var overview struct {
		Informers []struct {
			Resource, Scope string
			Objects         int
		}
	}
	if err := json.Unmarshal([]byte(got.out), &overview); err != nil {
		l.t.Fatalf("%v\n%s", err, got)
	}

	sizes := map[string]int{}
	for _, i := range overview.Informers {
		_, selectors, _ := strings.Cut(i.Scope, ",")
		sizes[i.Resource+selectors] = i.Objects
	}
	return sizes
}

func TestDivideCache_givesClusterScopedObjectsTheirRelatedOnes(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	const tenants = 8
	for n := range tenants {
		c.createTenant(fmt.Sprint("n", n), "web")
		namespace := &corev1.Namespace{Name: fmt.Sprint("n", n)}
		c.do(c.Get(t.Context(), namespace))
		c.createSecret(
			"default",
			"of-"+namespace.Name,
			*metav1.NewControllerRef(namespace, corev1.SchemeGroupVersion.WithKind("Namespace")),
		)
	}

	args := "namespaces -l team --shards 4 --divide-cache --leader-elect-retry-period 50ms " + leaseNameFlag + " " +
		"--related namespace=configmaps --related owned=secrets"
	first := c.runRelated(args)
	first.printsTimes(tenants, "ADDED |")

	second := c.runRelated(args)
	first.says("works on 2 of 4 shards")
	second.prints("ADDED |")

	for n := range tenants {
		c.changeMap(fmt.Sprint("n", n), "1")
		want := fmt.Sprintf("| map[namespace:[a] owned:[of-n%d]]", n)
		waitUntil(t, want, func() bool { return strings.Count(first.lines()+second.lines(), want) >= 2 })
	}

	for line := range strings.Lines(first.lines() + second.lines()) {
		if !strings.Contains(line, "namespace:[a] owned:[of-n") {
			t.Errorf("incomplete input: %s", line)
		}
	}
}

func TestDivideCache_needsShards(t *testing.T) {
	hark := newCluster(t, harktest.Options{}).runRelated("pods --divide-cache --leader-elect")
	hark.wantExit(hark.exit(), cmdutil.ExitUsage, "--divide-cache needs --shards")
}
