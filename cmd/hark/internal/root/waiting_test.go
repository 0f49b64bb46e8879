package root

import (
	"context"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/kube"
)

const forbiddenPods = `pods is forbidden: User "dev" cannot list resource "pods" in API group "" in the namespace "default"`

func TestWatch_waitsForAMissingPermission(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createPod("a")
	lift := c.Inject(harktest.Fault{Resource: "pods", Code: 403, Message: forbiddenPods})

	hark := c.watch("pods")
	hark.says("Pod: forbidden, retrying until permission is granted: ")
	hark.says(forbiddenPods + "\n" +
		"try: kubectl auth can-i list pods -n default" + c.kubeconfigFlag() + "\n")

	lift()
	hark.prints("Added    default/a 0/1 Pending\n")
	hark.says("Pod: reconnected")

	if code := hark.interrupt(); code != cmdutil.ExitDone {
		t.Errorf("exit %d; want 0", code)
	}
	if said := strings.Count(hark.err.String(), "forbidden, retrying"); said != 1 {
		t.Errorf("said %d times:\n%s", said, hark.err)
	}
}

var widget = schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Widget"}

func (c *cluster) createWidget(name string) {
	c.t.Helper()
	w := &unstructured.Unstructured{}
	w.SetGroupVersionKind(widget)
	w.SetNamespace("default")
	w.SetName(name)
	c.do(c.Create(c.t.Context(), w))
}

func TestWatch_waitsForAMissingType(t *testing.T) {
	for _, args := range [][]string{
		{"widgets.example.com"},
		{"widgets.v1.example.com"},
		{"widgets", "--wait"},
	} {
		t.Run(strings.Join(args, " "), func(t *testing.T) {
			c := newCluster(t, harktest.Options{})
			hark := c.watch(args...)
			hark.says("waiting for the resource type " + args[0] +
				`: the server doesn't have a resource type "widgets"`)

			c.do(c.Register(harktest.Kind{GroupVersionKind: widget}))
			hark.says("the server has the resource type " + args[0] + " now\n")

			c.createWidget("w")
			hark.prints("Added    default/w\n")

			if code := hark.interrupt(); code != cmdutil.ExitDone {
				t.Errorf("exit %d; want 0", code)
			}
		})
	}
}

func TestWatch_doesNotDelayExistingTypesForMissingOnes(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createPod("a")
	hark := c.watch("pods,widgets.example.com,widget.example.com")
	hark.prints("Added    Pod default/a 0/1 Pending\n")

	c.do(c.Register(harktest.Kind{GroupVersionKind: widget}))
	hark.says("widget.example.com now\n")
	hark.says("widgets.example.com now\n")
	c.createWidget("w")
	hark.prints("Added    Widget default/w\n")

	// Further events give w time to appear a second time.
	for _, later := range []string{"x", "y", "z"} {
		c.createWidget(later)
		hark.prints("default/" + later + "\n")
	}

	hark.interrupt()
	if told := strings.Count(hark.out.String(), "default/w\n"); told != 1 {
		t.Errorf("a widget that was selected by two names is shown %d times", told)
	}
}

func TestWatch_rejectsAnUnknownType(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	hark := c.watch("pods,x")
	if code := hark.exit(); code != cmdutil.ExitError {
		t.Errorf("exit %d; want 1", code)
	}
	want := "error: the server doesn't have a resource type \"x\"\n" +
		"try: kubectl api-resources" + c.kubeconfigFlag() + ", or --wait to wait until the server has it\n"
	if hark.err.String() != want || hark.out.String() != "" {
		t.Errorf("stderr %q, stdout %q; want %q", hark.err, hark.out, want)
	}

	if code := c.run("x", "--", program(t, "env")).exit(); code != cmdutil.ExitError {
		t.Errorf("hark run: exit %d; want 1", code)
	}
}

func TestWatch_doesNotWaitForAnImpossibleType(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	for args, want := range map[string]string{
		"all": "error: the server doesn't have a resource type \"all\"\n" +
			"try: hark watch pods,services,deployments,",
		"all --wait": "error: the server doesn't have a resource type \"all\"\n" +
			"try: hark watch pods,services,deployments,",
		"gadgets.apps": "error: the server doesn't have a resource type \"gadgets\" in group \"apps\"\n" +
			"try: kubectl api-resources",
		"gadgets.v1.apps": "error: the server doesn't have a resource type \"gadgets\" in group \"v1.apps\"\n" +
			"try: kubectl api-resources",

		"pods.v1 --wait": "error: the server doesn't have a resource type \"pods\" " +
			"in group \"v1\", but in version \"v1\"\n" +
			"try: pods, without a version\n",
		"deployments.v2.apps --wait": "error: the server doesn't have a resource type \"deployments\" " +
			"in group \"apps\" and version \"v2\", but in version \"v1\"\n" +
			"try: deployments.apps, without a version\n",
		"ingresses.v2.networking.k8s.io --wait": "error: the server doesn't have a resource type \"ingresses\" " +
			"in group \"networking.k8s.io\" and version \"v2\", but in version \"v1\"\n" +
			"try: ingresses.networking.k8s.io, without a version\n",
	} {
		hark := c.watch(strings.Fields(args)...)
		if code := hark.exit(); code != cmdutil.ExitError || !strings.HasPrefix(hark.err.String(), want) {
			t.Errorf("%s: exit %d, %q; want %q", args, code, hark.err, want)
		}
	}
}

func TestNoWait_failsAtOnce(t *testing.T) {
	for args, want := range map[string]string{
		"pods": forbiddenPods + "\ntry: kubectl auth can-i list pods -n default$FLAGS\n",
		"widgets.example.com": "error: the server doesn't have a resource type \"widgets\" " +
			"in group \"example.com\"\n" +
			"try: kubectl api-resources$FLAGS, or --wait to wait until the server has it\n",
		"deploy/web": "Error from server (NotFound): deployments.apps \"web\" not found\n",
	} {
		c := newCluster(t, harktest.Options{})
		c.Inject(harktest.Fault{Resource: "pods", Code: 403, Message: forbiddenPods})
		hark := c.watch(args, "--no-wait")
		want = strings.ReplaceAll(want, "$FLAGS", c.kubeconfigFlag())
		if code := hark.exit(); code != cmdutil.ExitError || !strings.HasSuffix(hark.err.String(), want) {
			t.Errorf("%s: exit %d, %q; want %q", args, code, hark.err, want)
		}
	}
}

func TestNoWait_stillReconnects(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	hark := c.watch("pods", "--no-wait")
	c.createPod("a")
	hark.prints("default/a")

	up := c.GoDown()
	hark.says("Pod: connection lost, reconnecting: ")

	c.do(up())
	c.createPod("b")
	hark.prints("default/b")
}

func TestWatch_showsManagedFieldsOnlyWhenAsked(t *testing.T) {
	c := newCluster(t, harktest.Options{TrackManagedFields: true})
	without, with := c.watch("pods", "-o", "json"), c.watch("pods", "-o", "json", "--show-managed-fields")
	c.createPod("a")
	without.prints("\n")
	with.prints("\n")
	if strings.Contains(without.out.String(), "managedFields") ||
		!strings.Contains(with.out.String(), "managedFields") {
		t.Errorf("without:\n%s\nwith:\n%s", without.out, with.out)
	}
}

func TestWatch_failsForAKindThatCannotBeWatched(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	hark := c.watch("tokenreviews")
	if code := hark.exit(); code != cmdutil.ExitError ||
		!strings.Contains(hark.err.String(), "(MethodNotAllowed)") ||
		!strings.HasSuffix(hark.err.String(), "try: kubectl api-resources --verbs=list,watch"+c.kubeconfigFlag()+"\n") {
		t.Errorf("exit %d: %s", code, hark.err)
	}
}

func TestWatch_failsOrWaitsForAMissingNamespace(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	hark := c.watch("pods", "-n", "shop")
	if code := hark.exit(); code != cmdutil.ExitError {
		t.Errorf("exit %d; want 1", code)
	}
	want := "Error from server (NotFound): namespaces \"shop\" not found\n" +
		"try: kubectl get namespaces" + c.kubeconfigFlag() + ", or --wait to wait until it exists\n"
	if hark.err.String() != want {
		t.Errorf("stderr %q; want %q", hark.err, want)
	}

	hark = c.watch("pods", "-n", "shop", "--wait")
	hark.says("waiting for the namespace shop: it does not exist yet\n")

	c.do(c.Create(t.Context(), &corev1.Namespace{Name: "shop"}))
	hark.says("the namespace shop exists now\nWatching Pod events in namespace=shop")

	p := pod("a")
	p.Namespace = "shop"
	c.do(c.Create(t.Context(), p))
	hark.prints("Added    shop/a 0/1 Pending\n")
}

func TestWatch_acceptsANamespaceThatItMayNotRead(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.Inject(harktest.Fault{Resource: "namespaces", Code: 403})
	hark := c.watch("pods", "-n", "shop")
	hark.says("Watching Pod events in namespace=shop")
}

func TestWatch_waitsForAMissingObject(t *testing.T) {
	for _, args := range [][]string{{"pod/tmp"}, {"pods", "tmp"}} {
		c := newCluster(t, harktest.Options{})
		c.createPod("other")
		hark := c.watch(args...)
		hark.says("Watching Pod/tmp events in namespace=default, Ctrl+C to quit\n" +
			"waiting for pods/tmp: it does not exist yet\n")

		c.createPod("tmp")
		hark.prints("Added    default/tmp 0/1 Pending\n")

		c.setPhase("other", corev1.PodRunning)
		c.setPhase("tmp", corev1.PodRunning)
		hark.prints("Modified default/tmp 0/1 Running\n")

		hark.interrupt()
		if strings.Contains(hark.out.String(), "other") {
			t.Errorf("another pod is shown:\n%s", hark.out)
		}
	}
}

func TestWatch_printsNoControlCharactersOfNames(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.watch("pods", "a\x1b[2J").says("Watching Pod/a\ufffd[2J events")
}

func TestWatch_rejectsInvalidSelectors(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	for args, want := range map[string]string{
		"pods -l a=b=c": "error: --selector \"a=b=c\": found '=', expected: ',' or 'end of string'\n" +
			"try: hark watch --help\n",
		"deploy --field-selector x": "error: --field-selector: invalid selector: 'x'; can't understand 'x'\n" +
			"try: hark watch --help\n",
		"pods --field-selector spec.colour=red": "field label not supported: spec.colour\n" +
			"try: --field-selector metadata.name=NAME",
	} {
		hark := c.watch(strings.Fields(args)...)
		if code := hark.exit(); code == cmdutil.ExitDone || !strings.Contains(hark.err.String(), want) {
			t.Errorf("%s: exit %d\n%s\nwant %s", args, code, hark.err, want)
		}
	}
}

func TestWatch_failsIfTheFirstRequestIsUnauthorized(t *testing.T) {
	for _, resource := range []string{"pods", ""} { // "" means discovery
		c := newCluster(t, harktest.Options{})
		c.Inject(harktest.Fault{Resource: resource, Code: 401})
		hark := c.watch("pods")
		if code := hark.exit(); code != cmdutil.ExitError {
			t.Errorf("exit %d; want 1", code)
		}
		if !strings.Contains(hark.err.String(),
			"error: You must be logged in to the server (Unauthorized)\ntry: ") {
			t.Errorf("stderr:\n%s", hark.err)
		}
	}
}

func TestWatch_waitsForRenewedCredentials(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	hark := c.watch("pods")
	c.createPod("a")
	hark.prints("default/a")

	lift := c.Inject(harktest.Fault{Resource: "pods", Code: 401})
	c.CloseWatches()
	hark.says("Pod: unauthorized, retrying: ")

	c.createPod("b")
	lift()
	hark.prints("Added    default/b 0/1 Pending\n")
}

func TestWatch_reportsAndSkipsAnInvalidObject(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	hark := c.watch("pods")
	c.createPod("a")
	hark.prints("default/a")

	c.nextWatch(harktest.Fault{MalformedEvent: true})
	c.createPod("bad")
	c.createPod("good")
	hark.prints("default/good ")
	hark.says("Pod: skipped an object that cannot be read: ")
}

func TestFor_endsWithExitCode0(t *testing.T) {
	randtest.SkipIfShort(t)
	c := newCluster(t, harktest.Options{})
	hark := c.watch("pods", "--for", "3s")
	if code := hark.exit(); code != cmdutil.ExitDone {
		t.Errorf("exit %d; want 0\n%s", code, hark.err)
	}
}

func TestWatch_endsWithoutAnErrorWhenItsOutputIsClosed(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	hark := c.watch("pods")
	c.createPod("a")
	hark.prints("default/a")

	hark.out.fail(brokenPipeError(t))
	before := hark.err.String()
	c.createPod("b")
	if code := hark.exit(); code != cmdutil.ExitDone || hark.err.String() != before {
		t.Errorf("exit %d; stderr:\n%s", code, hark.err)
	}
}

func TestWatch_failsOnAFullDisk(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	hark := c.watch("pods")
	hark.says("Watching")

	hark.out.fail(errors.New("no space left on device"))
	c.createPod("a")
	if code := hark.exit(); code != cmdutil.ExitError ||
		!strings.HasSuffix(hark.err.String(), "error: no space left on device\n") {
		t.Errorf("exit %d; stderr:\n%s", code, hark.err)
	}
}

func TestWatch_suggestsHTTPSToAServerThatNeedsIt(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	home(t)

	got := run(t.Context(), nil, "hark", "watch", "pods", "-s", server.Listener.Addr().String())
	if want := "\ntry: --server https://HOST:PORT\n"; !strings.HasSuffix(got.err, want) {
		t.Errorf("%s; want %s", got, want)
	}
}

// The server accepts connections but never answers.
func TestWithTimeout_failsForASilentServer(t *testing.T) {
	client, err := kube.New(&rest.Config{Host: "http://127.0.0.1:9"}, kube.Options{})
	if err != nil {
		t.Fatal(err)
	}

	synctest.Test(t, func(t *testing.T) {
		var said strings.Builder
		s := cmdutil.NewEnv(cmdutil.Process{Args: []string{"hark"}, Err: &said, Getenv: environment(nil).get})

		started := time.Now()
		_, err := connect.WithTimeout(t.Context(), s, client, connect.DefaultTimeout,
			func(ctx context.Context) (int, error) {
				<-ctx.Done()
				return 0, context.Cause(ctx)
			})
		if took := time.Since(started); took > 10*time.Second {
			t.Errorf("given up after %s", took)
		}
		if want := "waiting for an answer from 127.0.0.1:9\n"; said.String() != want {
			t.Errorf("stderr %q; want %q", &said, want)
		}

		inChinese := cmdutil.NewEnv(cmdutil.Process{
			Args:   []string{"hark", "--lang", "zh"},
			Getenv: environment(nil).get,
		})
		if f := connect.Explain(inChinese, err); f.Message != "Unable to connect to the server: 127.0.0.1:9: 8s 内没有响应" {
			t.Errorf("in Chinese: %q", f.Message)
		}

		f := connect.Explain(s, err)
		if want := "Unable to connect to the server: 127.0.0.1:9: no answer within 8s"; f.Message != want ||
			f.Code != cmdutil.ExitError ||
			f.Try == "" {
			t.Errorf("failure %+v; want %q", f, want)
		}
	})
}

// definitionOf returns the definition of widgets in one version.
func definitionOf(version string) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "apiextensions.k8s.io/v1",
		"kind":       "CustomResourceDefinition",
		"metadata":   map[string]any{"name": "widgets.example.com"},
		"spec": map[string]any{
			"group": "example.com",
			"scope": "Namespaced",
			"names": map[string]any{"plural": "widgets", "kind": "Widget"},
			"versions": []any{map[string]any{
				"name":    version,
				"served":  true,
				"storage": true,
				"schema": map[string]any{"openAPIV3Schema": map[string]any{
					"type": "object", "x-kubernetes-preserve-unknown-fields": true,
				}},
			}},
		},
	}}
}

func TestWatch_continuesWithANewVersionOfAKind(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.do(c.Create(t.Context(), definitionOf("v1")))

	// Only the command that names no version may move on to v2.
	free := c.watch("widgets.example.com", "-o", "json").listens(1)
	bound := c.watch("widgets.v1.example.com", "-o", "json").listens(1)

	c.do(c.Delete(t.Context(), definitionOf("v1")))
	free.says("Widget: the server does not have this resource")

	c.do(c.Create(t.Context(), definitionOf("v2")))
	w := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "example.com/v2",
		"kind":       "Widget",
		"metadata":   map[string]any{"name": "new", "namespace": "default"},
	}}
	c.do(c.Create(t.Context(), w))
	free.prints(`"apiVersion":"example.com/v2"`)
	bound.says(`version "v1", but in version "v2"`)
}

func TestWait_includesTheServer(t *testing.T) {
	for _, tc := range []struct {
		name  string
		start func(*cluster) *live
	}{
		{"watch", func(c *cluster) *live { return c.watch("configmaps", "--wait") }},
		{"run", func(c *cluster) *live { return c.run("configmaps", "--", program(c.t, "env")) }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, harktest.Options{})
			up := c.GoDown()

			hark := tc.start(c)
			hark.says("was refused - did you specify the right host or port?\n")
			hark.says("waiting for the server\n")

			c.do(up())
			c.createConfigMap("late", "1")
			hark.prints("late")
		})
	}
}

func TestRun_doesNotWaitForTheServerWithOnce(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.GoDown()
	if code := c.run("configmaps", "--once", "--", program(t, "quiet")).exit(); code != cmdutil.ExitError {
		t.Errorf("exit %d; want %d", code, cmdutil.ExitError)
	}
}
