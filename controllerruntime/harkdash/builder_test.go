package harkdash_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/controllerruntime/harkcache"
	"github.com/gocampus/hark/controllerruntime/harkdash"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/observe/dash"
)

func reconcileByName(ctx context.Context, r reconcile.Request) (reconcile.Result, error) {
	switch r.Name {
	case "failing":
		return reconcile.Result{}, errors.New("no quota")
	case "terminal":
		return reconcile.Result{}, reconcile.TerminalError(errors.New("bad spec"))
	case "panicking":
		panic("nil map")
	case "periodic":
		return reconcile.Result{RequeueAfter: time.Minute}, nil
	case "blocked":
		<-ctx.Done()
	}
	return reconcile.Result{}, nil
}

func TestBuilder_showsWhichKeyFailsAndWhyItRan(t *testing.T) {
	log.SetLogger(logr.Discard())
	for _, priority := range []bool{true, false} {
		t.Run(fmt.Sprint("priority=", priority), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testDashboard(t, priority) })
		})
	}
}

func TestBuilder_hasAllMethodsOfControllerRuntimes(t *testing.T) {
	for method := range reflect.TypeFor[*builder.Builder]().Methods() {
		if _, ok := reflect.TypeFor[*harkdash.Builder]().MethodByName(method.Name); !ok {
			t.Errorf("%s is missing", method.Name)
		}
	}
}

func testDashboard(t *testing.T, priority bool) {
	must, ctx, server, board := utilruntime.Must, t.Context(), harktest.StartWith(t, harktest.Options{InMemory: true}), dash.New(dash.Options{Actions: true})
	create := func(name string) *corev1.ConfigMap {
		obj := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name}}
		must(server.Create(ctx, obj))
		return obj
	}
	expect := func(path string, parts ...string) string {
		t.Helper()
		time.Sleep(time.Second)
		response := httptest.NewRecorder()
		board.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "http://localhost/api/"+path, nil))
		for _, part := range parts {
			if !strings.Contains(response.Body.String(), part) {
				t.Errorf("%s lacks %s:\n%s", path, part, response.Body)
			}
		}
		return response.Body.String()
	}
	for _, name := range []string{"failing", "panicking", "periodic", "filtered"} {
		create(name)
	}
	owner, terminal := create("owner"), create("terminal")
	child := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "child", OwnerReferences: []metav1.OwnerReference{
		*metav1.NewControllerRef(owner, corev1.SchemeGroupVersion.WithKind("ConfigMap")),
	}}}
	must(server.Create(ctx, child))

	mgr, err := manager.New(server.Config(), manager.Options{
		NewCache: harkcache.New, Metrics: metricsserver.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: new(true), UsePriorityQueue: &priority},
	})
	must(err)
	options := controller.Options{
		RateLimiter: workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](time.Minute, time.Hour),
	}
	filter := builder.WithPredicates(predicate.NewPredicateFuncs(func(o client.Object) bool { return o.GetName() != "filtered" }))
	must(harkdash.NewControllerManagedBy(mgr, board).For(&corev1.ConfigMap{}, filter).WithOptions(options).Owns(&corev1.Secret{}).
		Named("maps").Complete(reconcile.Func(reconcileByName)))
	for name, board := range map[string]*dash.Dashboard{"kindless": board, "hidden": nil} {
		must(harkdash.NewControllerManagedBy(mgr, board).WatchesMetadata(&corev1.Secret{}, &handler.EnqueueRequestForObject{}).
			Named(name).Complete(reconcile.Func(reconcileByName)))
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	go func() { must(mgr.Start(running)) }()
	time.Sleep(90 * time.Second)

	const key = "keys/maps/default/"
	expect(key+"failing", `"state":"retrying"`, `"tries":2`, "no quota", `"next":"2000-`, `"type":"initial"`, `"type":"retry"`)
	expect(key+"panicking", `"state":"retrying"`, `"tries":2`, "nil map")
	expect(key+"terminal", `"state":"parked"`, "bad spec")
	expect(key+"periodic", `"state":"scheduled"`, `"after":60`)
	expect(key+"filtered", `"state":"skipped"`)
	expect(key+"misspelled", `"code":"not-watched"`, "maps knows no key default/misspelled")
	expect("keys/kindless/default/misspelled", `"code":"not-watched"`)
	expect("keys/kindless/default/child", `"state":"done"`, `"type":"initial"`)
	expect("state", `"informers":[]`, `"handlers":[]`, `"workers":1`, `"panics":2`)

	must(server.Change(ctx, child, func() {
		child.Labels, child.Data = map[string]string{"color": "purple"}, map[string][]byte{"password": []byte("swordfish")}
	}))
	shown := expect(key+"owner", `"state":"done"`, `"event":"modified","kind":"Secret"`, `"name":"child"`, "purple")
	if strings.Contains(shown, "swordfish") || strings.Contains(shown, "c3dvcmRmaXNo") {
		t.Errorf("the Secret is shown: %s", shown)
	}
	request := httptest.NewRequest(http.MethodPost, "http://localhost/api/requeue", strings.NewReader(`{"keys":["maps/default/owner"]}`))
	request.Header = http.Header{"Authorization": {"Bearer " + board.Token()}, "Content-Type": {"application/json"}}
	board.ServeHTTP(httptest.NewRecorder(), request)
	expect(key+"owner", `"type":"manual"`)

	must(server.Delete(ctx, terminal))
	expect(key+"terminal", `"state":"abandoned"`, `"event":"deleted"`)
	create("blocked")
	expect(key+"blocked", `"state":"running"`)
	for n := range 10 {
		must(server.Change(ctx, child, func() { child.Labels["color"] = fmt.Sprint(n) }))
	}
	expect(key+"owner", `"state":"queued"`, `"merged":2`, `"class":"change"`)
	time.Sleep(2 * time.Minute) // the retries are due, and the only worker is blocked
	expect(key+"failing", `"state":"queued"`, `"failing":true`, `"class":"routine"`)
	must(server.Change(ctx, child, func() { child.Labels["color"] = "red" }))
	expect("state", `"code":"retrying"`, `"failing":2`, `"name":"default","waiting":`, `"changes":`)
	stop()
	expect("state", `"state":"stopped"`)
}
