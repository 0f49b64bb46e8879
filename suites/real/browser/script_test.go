package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

// These tests look at the dashboard of a real "hark run".

var phone = view{390, 844, "en", "light"}

// runScript starts a server with some objects, and runs a shell script on it. args
// holds the types and flags. It returns the overview.
func runScript(t *testing.T, args, script string, objects ...harktest.Object) (*page, *harktest.Server) {
	t.Helper()
	started, server := startScript(t, args, script, objects...)
	return open(t, started.url, desktop), server
}

// startScript is like runScript, but returns the process and opens no page.
func startScript(t *testing.T, args, script string, objects ...harktest.Object) (runningTool, *harktest.Server) {
	t.Helper()
	server := harktest.StartWith(t, harktest.Options{TrackManagedFields: true})
	for _, o := range objects {
		o.SetNamespace("default")
		rig.Must(t, server.Create(t.Context(), o))
	}
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	rig.Must(t, server.WriteKubeconfig(kubeconfig))

	return startTool(t, slices.Concat(
		[]string{"run", "--kubeconfig", kubeconfig, "--dash=127.0.0.1:0", "--dash-actions"},
		strings.Fields(args), []string{"--", "sh", "-c", script})...), server
}

// lacks fails if an element exists.
func (p *page) lacks(selector string) {
	p.Helper()
	if eval[bool](p, fmt.Sprintf("document.querySelector(%q) !== null", selector)) {
		p.Errorf("the page has %s:\n%s", selector, p.text("main"))
	}
}

// omits fails if an element contains one of some texts.
func (p *page) omits(selector string, texts ...string) {
	p.Helper()
	shown := p.text(selector)
	for _, text := range texts {
		if strings.Contains(shown, text) {
			p.Errorf("%s says %q:\n%s", selector, text, shown)
		}
	}
}

// gate is a file for which a script waits.
type gate string

func newGate(t *testing.T) gate {
	g := gate(filepath.Join(t.TempDir(), "gate"))
	rig.Must(t, os.WriteFile(string(g), nil, 0o600))
	return g
}

// wait returns the shell command that waits. It also ends with the test, which
// removes the file.
func (g gate) wait() string { return fmt.Sprintf("while [ -e '%s' ]; do sleep 0.1; done", g) }

func (g gate) open(t *testing.T) { rig.Must(t, os.Remove(string(g))) }

func TestScript_keepsTheEditThatBeganARollout(t *testing.T) {
	p, server := runScript(t, "deployments", "true", &appsv1.Deployment{Name: "web"})
	p.says(".runs", "default/web")

	deployments := kubernetes.NewForConfigOrDie(server.Config()).AppsV1().Deployments("default")
	patch := func(manager, content string, subresources ...string) {
		must.Get(deployments.Patch(t.Context(), "web", types.MergePatchType, []byte(content),
			metav1.PatchOptions{FieldManager: manager}, subresources...))
	}
	patch("kubectl-set", `{"spec":{"minReadySeconds":7}}`)
	p.says(".runs", "spec.minReadySeconds")
	for n := 1; n <= 11; n++ {
		patch("controller", fmt.Sprintf(`{"status":{"replicas":%d}}`, n), "status")
		p.until(fmt.Sprintf("fetch('api/state').then(r => r.text()).then(s => s.includes('\"new\":%d}'))", n))
	}

	p.visit("#/keys/deployments.apps/default/web")
	p.says(".halves", "4 more runs")
	p.says(".run:last-of-type", "spec.minReadySeconds – → 7 kubectl-set")
	p.picture("rollout")
}

func TestScript_showsErrorsWithoutAnnotationsOfSecretsOrColorCodes(t *testing.T) {
	secret := &corev1.Secret{Name: "db", Annotations: map[string]string{"previous": "rotated-password"}}
	p, _ := runScript(t, "secrets", `printf '\033[1;31mno login\033(B\033[m with rotated-password\n' >&2; exit 100`, secret)
	p.says(".alerts", "exit code 100: no login with REDACTED")
}

func TestScript_offersNoRunThatWouldBeRefused(t *testing.T) {
	gone := &corev1.ConfigMap{Name: "gone"}
	p, server := runScript(t, `configmaps --when object==null||object.metadata.name!="other"`,
		`[ "$HARK_TYPE" != DELETED ] || exit 100`, gone, &corev1.ConfigMap{Name: "other"})
	p.says(".runs", "default/gone")
	rig.Must(t, server.Delete(t.Context(), gone))

	p.says(".alerts", "default/gone is given up")
	p.says("header nav", "Keys 1")
	p.lacks("[data-do^=requeue]")
	p.picture("given-up")

	for name, state := range map[string]string{"gone": "Given up", "other": "Not queued"} {
		p.visit("#/keys?q=" + name)
		p.says(".keys tbody", state)
		p.lacks("tbody [data-pick]")
		p.click(".keys .name a")
		p.says("main > .row", state)
		p.lacks("[data-do^=requeue]")
	}
}

func TestScript_isNotShownAsFailingWhileItIsNotReady(t *testing.T) {
	p, _ := runScript(t, "configmaps", `echo '{"retryAfter":"1h"}' >"$HARK_RESULT"; exit 75`,
		&corev1.ConfigMap{Name: "slow"})
	p.says(".controller", "1 not ready yet")
	p.says(".runs", "Not ready yet")
	p.says("main", "Nothing needs attention")
	p.lacks(".badge, .bad, .warn")
	p.picture("not-ready")

	p.click(".controller .row a")
	p.click(".keys .name a")
	p.says(".answer", "Not ready yet")
	p.says(".steps", "Not ready yet")
	p.lacks(".bad, .warn, .error")
	p.picture("not-ready-key")
}

func TestScript_listsAllKeysWithOtherErrors(t *testing.T) {
	var objects []harktest.Object
	for name := range strings.FieldsSeq("a b c d e f g h") {
		objects = append(objects, &corev1.ConfigMap{Name: strings.Repeat(name, 3)})
	}
	p, _ := runScript(t, "configmaps", `echo "$HARK_NAME" | tr a-h s-z; exit 100`, objects...)

	p.says(".alerts", "(and 3 more keys with other errors)")
	p.picture("other-errors")
	p.click(".alerts .more")
	p.until("document.querySelectorAll('.keys tbody tr').length === 8")
}

func TestScript_tellsKindsOfOneNameApart(t *testing.T) {
	p, _ := runScript(t, "deployments,services", `echo "a bad $HARK_KIND"; exit 100`,
		&appsv1.Deployment{Name: "web"}, &corev1.Service{Name: "web"})
	for _, kind := range []string{"Deployment", "Service"} {
		p.says(".alerts", kind+" default/web is parked")
		p.says(".runs", kind+" default/web")
	}
	p.picture("kinds")

	p.look(phone)
	p.visit("#/keys")
	p.says(".keys", "Deployment default/web")
	p.says(".keys", "Service default/web")
	p.picture("kinds-phone")

	// The log prints a key in this form.
	p.visit("#/keys?q=services/default/web")
	p.says(".chips", "All 1")
	p.says(".keys", "Service default/web")
}

func TestScript_isNotShownAsDoneInADryRun(t *testing.T) {
	p, _ := runScript(t, "configmaps --dry-run", "true", &corev1.ConfigMap{Name: "web"})
	p.says(".runs", "default/web")
	p.omits("main", "Succeeded", "Nothing needs attention", "was handled")
	p.says(".notices", "this is a dry run")
	p.picture("dry-run")

	p.visit("#/keys")
	p.says(".chips", "All 1 Dry run 1")
	p.click(".keys .name a")
	p.says(".answer", "Not reconciled: this is a dry run")
	p.omits("main", "Succeeded", "Reconciled", "Done")
	p.picture("dry-run-key")
}

func TestScript_needsAttentionIfItsFilterFails(t *testing.T) {
	web := &corev1.ConfigMap{Name: "web", Data: map[string]string{"other": "1"}}
	p, server := runScript(t, `configmaps --when int(object.data.size)>1`, "true",
		web, &corev1.ConfigMap{Name: "db", Data: map[string]string{"other": "1"}})
	p.says(".alerts", "--when has failed for 2 keys")
	p.says("header nav", "Keys 2")
	p.picture("filter-failed")

	p.click(".alerts a")
	p.says(".chips", "Filter failed 2")
	p.lacks("[data-do^=requeue], tbody [data-pick]")
	p.visit("#/keys/configmaps/default/web")
	p.says(".answer", "Not reconciled: --when has failed")
	p.says(".answer code", "size")
	p.picture("filter-failed-key")

	patchConfigMap(t, server, "web", "alice", `{"data":{"size":"2"}}`)
	p.says(".answer", "Reconciled")
	p.says("header nav", "Keys 1")
}

func TestScript_needsAttentionIfItsFilterFailsForADeletion(t *testing.T) {
	web := &corev1.ConfigMap{Namespace: "default", Name: "web"}
	p, server := runScript(t, `configmaps --on delete --when int(object.data.size)>1`, "true", web)
	p.says("main", "Nothing needs attention")

	rig.Must(t, server.Delete(t.Context(), web))
	p.says(".alerts", "--when has failed for default/web")
	p.click(".alerts a")
	p.says(".answer", "Not reconciled: --when has failed")
}

func TestScript_showsNoSecretInTheErrorOfItsFilter(t *testing.T) {
	secret := &corev1.Secret{Name: "db", Data: map[string][]byte{"password": []byte("correct-horse")}}
	p, _ := runScript(t, `secrets --when object.metadata[object.data.password]==1`, "true", secret)
	p.says(".alerts", "no such key")
	p.omits(".alerts", "Y29ycmVjdC1ob3JzZQ")
}

func patchConfigMap(t *testing.T, server *harktest.Server, name, manager, patch string) {
	t.Helper()
	configMaps := kubernetes.NewForConfigOrDie(server.Config()).CoreV1().ConfigMaps("default")
	_, err := configMaps.Patch(t.Context(), name, types.MergePatchType, []byte(patch),
		metav1.PatchOptions{FieldManager: manager})
	rig.Must(t, err)
}

func TestScript_recordsTheRequeueOfAFailingDeletion(t *testing.T) {
	for name, flags := range map[string]string{"deletion": "", "cleanup": "--finalizer example.com/cleanup"} {
		t.Run(name, func(t *testing.T) {
			gone := &corev1.ConfigMap{Name: "gone"}
			p, server := runScript(t, "configmaps --backoff 1h..1h "+flags, `[ "$HARK_TYPE" != DELETED ]`, gone)
			p.says(".runs", "default/gone")
			rig.Must(t, server.Delete(t.Context(), gone))

			p.visit("#/keys/configmaps/default/gone")
			p.says(".run summary", "Try 1 failed ConfigMap gone deleted")
			p.click("[data-do=requeueOne]")
			p.click("dialog button[value=yes]")
			p.says(".run summary", "Try 2 failed")
			if line := p.text(".run summary .cause"); line != "Requeued by hand" {
				t.Errorf("the cause of the run is %q; want only the requeue", line)
			}
		})
	}
}

func TestScript_showsNoStackOfHark(t *testing.T) {
	t.Parallel()
	p, _ := runScript(t, "configmaps --workers 1", newGate(t).wait(), &corev1.ConfigMap{Name: "slow"})
	p.says(".notices", "all workers are busy")
	p.omits(".notices", "stack")

	p.click(".notices .why a")
	p.says(".answer", "Being reconciled now")
	p.lacks(".stuck")
}

func TestScript_getsNoAdviceAboutControllerRuntime(t *testing.T) {
	p, _ := runScript(t, "configmaps", "true")
	p.says(".controller", "configmaps")
	p.visit("#/keys")
	p.says(".empty", "No keys are known")
	p.omits(".empty", "controller-runtime")
}

func TestScript_findsAKeyByTheNameThatKubectlPrints(t *testing.T) {
	p, _ := runScript(t, "deployments,configmaps", "true",
		&appsv1.Deployment{Name: "item-137"}, &corev1.ConfigMap{Name: "item-137"}, &corev1.ConfigMap{Name: "other"})
	p.visit("#/keys")
	p.says(".chips", "All 3")

	for search, want := range map[string]string{
		"configmap/item-137":         "ConfigMap",
		"configmaps/item-137":        "ConfigMap",
		"ConfigMap/default/item-137": "ConfigMap",
		"deployment.apps/item-137":   "Deployment",
		"deployments/item-137":       "Deployment",
	} {
		p.visit("#/keys?q=" + search)
		p.says(".chips", "All 1")
		p.says(".keys tbody", want)
	}
}

func TestScript_showsAnObjectWithALineSeparator(t *testing.T) {
	p, _ := runScript(t, "configmaps", "true",
		&corev1.ConfigMap{Name: "web", Data: map[string]string{"text": "first\u2028second\u2029third"}})
	p.says(".runs", "default/web")
	p.click(".runs .name a")
	p.says(".yaml", "third")
}
