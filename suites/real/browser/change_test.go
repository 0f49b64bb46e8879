package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// These tests check that the line of a run shows what a person has changed.

func patchDeployment(t *testing.T, server *harktest.Server, manager, patch string, subresources ...string) {
	t.Helper()
	deployments := kubernetes.NewForConfigOrDie(server.Config()).AppsV1().Deployments("default")
	_, err := deployments.Patch(t.Context(), "web", types.MergePatchType, []byte(patch),
		metav1.PatchOptions{FieldManager: manager}, subresources...)
	rig.Must(t, err)
}

func TestRun_leadsWithTheAppliedField(t *testing.T) {
	p, server := runScript(t, "deployments", "true", &appsv1.Deployment{
		Name: "web", Annotations: map[string]string{corev1.LastAppliedConfigAnnotation: "{}"},
	})
	p.says(".runs", "default/web")

	const spec = `"spec":{"minReadySeconds":7}`
	patchDeployment(t, server, "kubectl-client-side-apply", fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}},%s}`,
		corev1.LastAppliedConfigAnnotation, "{"+spec+"}", spec))
	p.says(".runs", "kubectl-client-side-apply")
	p.omits(".runs", "last-applied")
	p.says(".runs", "spec.minReadySeconds – → 7 kubectl-client-side-apply")
}

func TestRun_leadsWithAnEditBetweenChangesOfTheStatus(t *testing.T) {
	firstRun := newGate(t)
	p, server := runScript(t, "deployments", firstRun.wait(), &appsv1.Deployment{Name: "web"})
	p.says(".controller", "1 of")
	p.visit("#/keys/deployments.apps/default/web")
	p.says(".answer", "Being reconciled now")

	patchDeployment(t, server, "controller", `{"status":{"replicas":1}}`, "status")
	patchDeployment(t, server, "kubectl-edit", `{"spec":{"minReadySeconds":7}}`)
	patchDeployment(t, server, "controller", `{"status":{"replicas":2}}`, "status")
	p.says(".yaml", "replicas: 2")
	firstRun.open(t)

	const edit = "spec.minReadySeconds – → 7 kubectl-edit"
	p.says(".run summary", "Deployment")
	p.omits(".run summary", "status.replicas")
	p.says(".run[open] summary", edit)
	p.visit("#/keys")
	p.says(".keys tbody", edit)
	p.visit("#/")
	p.says(".runs", edit)

	// The run of the edit is unfolded even if it is not the newest.
	patchDeployment(t, server, "controller", `{"status":{"replicas":3}}`, "status")
	p.says(".runs", "status.replicas 2 → 3")
	p.do(chromedp.Reload())
	p.click(".runs .name a")
	p.says(".run[open] summary", edit)
	p.picture("edit")
}

func TestRun_keepsItsAuthorInANarrowWindow(t *testing.T) {
	s := calm()
	s.state["runs"] = []object{{
		"key": "rollout/shop/web", "ended": at(1), "outcome": "succeeded",
		"causes": []object{{
			"type": "watch", "event": "modified", "kind": "Deployment", "name": "web",
			"by": "kubectl-client-side-apply",
			"diff": []object{{
				"path": "spec.template.spec.containers[name=web].image",
				"old":  "example.com/web:1.4.1", "new": "example.com/web:1.4.2",
			}},
		}},
	}}
	p := open(t, serve(t, s).URL, view{1280, 900, "en", "light"})
	p.says(".runs", "kubectl-client-side-apply")
	p.picture("author")

	const findCut = `[...document.querySelectorAll('.runs :is(.by, .new)')]
		.filter(e => e.scrollWidth > e.clientWidth ||
			e.getBoundingClientRect().right > e.closest('td').getBoundingClientRect().right)
		.map(e => e.innerText).join()`
	if cut := eval[string](p, findCut); cut != "" {
		t.Errorf("cut off: %s", cut)
	}
}
