package browser

import (
	"fmt"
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
	server := harktest.StartWith(t, harktest.Options{TrackManagedFields: true})
	for _, o := range objects {
		o.SetNamespace("default")
		rig.Must(t, server.Create(t.Context(), o))
	}
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	rig.Must(t, server.WriteKubeconfig(kubeconfig))

	_, url := startTool(t, slices.Concat(
		[]string{"run", "--kubeconfig", kubeconfig, "--dash=127.0.0.1:0", "--dash-actions"},
		strings.Fields(args), []string{"--", "sh", "-c", script})...)
	return open(t, url, desktop), server
}

// lacks fails if an element exists.
func (p *page) lacks(selector string) {
	p.Helper()
	if eval[bool](p, fmt.Sprintf("document.querySelector(%q) !== null", selector)) {
		p.Errorf("the page has %s:\n%s", selector, p.text("main"))
	}
}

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
