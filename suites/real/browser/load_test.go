package browser

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/dash"
)

// publishSite takes a while, and fails for a site without a host.
func publishSite(
	_ context.Context, _ *hark.Cache, _ hark.Key, site *corev1.ConfigMap,
) (hark.Result, error) {
	time.Sleep(120 * time.Millisecond)
	if site != nil && site.Data["host"] == "" {
		return hark.Result{}, hark.Permanent(errors.New("data.host is missing"))
	}
	return hark.Result{}, nil
}

// A real controller gets more changes than it can handle.
func TestKeyPage_explainsAWaitUnderLoad(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	server := harktest.StartWith(t, harktest.Options{TrackManagedFields: true})
	client, err := kube.New(server.Config(), kube.Options{})
	check(err)

	board := dash.New(dash.Options{Program: "site-operator"})
	manager := hark.NewManager(client, hark.ManagerOptions{
		Namespaces: informer.NamedNamespaces("default"),
		Observers:  []observe.Observer{board},
		Logger:     slog.New(slog.DiscardHandler),
	})
	controller := hark.New(manager,
		hark.Options[corev1.ConfigMap]{Name: "sites", Reconcile: publishSite})

	var running sync.WaitGroup
	running.Go(func() { _ = controller.Run(t.Context()) })
	t.Cleanup(running.Wait)
	web := httptest.NewServer(board)
	t.Cleanup(web.Close)

	named := func(name string, data map[string]string) *corev1.ConfigMap {
		return &corev1.ConfigMap{
			Namespace: "default", Name: name, Data: data,
		}
	}
	checkout := named("checkout", map[string]string{"host": "shop.example.com"})
	check(server.Create(t.Context(), checkout))

	p := open(t, web.URL, view{1280, 720, "en", "light"})
	p.until(`document.querySelector('a[href$="/checkout"]') !== null`)
	p.visit("#/keys/sites/default/checkout")
	p.until("document.querySelectorAll('.run').length === 1")

	check(server.Change(t.Context(), checkout, func() {
		checkout.Data = map[string]string{"hostname": "shop.example.com"}
	}))
	p.says(".answer", "data.host is missing")

	// The repaired site has to wait behind this backlog.
	for n := range 3000 {
		check(server.Create(t.Context(),
			named(fmt.Sprint("site-", n), map[string]string{"host": "example.com"})))
	}
	check(server.Change(t.Context(), checkout, func() {
		checkout.Data = map[string]string{"host": "shop.example.com"}
	}))
	p.says(".answer", "keys are ahead of it")
}

// With -pictures, this test takes the screenshots for the docs.
func TestOverview_showsALiveOperator(t *testing.T) {
	o := newOperator(t)
	defer o.stop()
	o.sites("imports/site", 1500, "200ms")
	leader := o.start("operator-0", "")
	o.site("shop/checkout", "fail")
	o.site("blog/comments", "quiet secret")

	web := httptest.NewServer(leader.board)
	t.Cleanup(web.Close)
	p := open(t, web.URL, view{1280, 720, "en", "light"})
	p.says(".alerts", "shop/checkout is failing and will be retried")
	p.says(".notices",
		"blog/comments tried to read Secret default/comments-db, which is not in the cache")
	p.says(".notices", "sites is catching up")

	if *pictures != "" {
		time.Sleep(15 * time.Second) // so that the charts have some points
	}
	for name, look := range map[string]view{
		"dash": {1280, 720, "en", "light"}, "dash-dark": {1280, 720, "en", "dark"},
		"dash.zh": {1280, 720, "zh", "light"}, "dash-dark.zh": {1280, 720, "zh", "dark"},
	} {
		p.look(look)
		p.picture(name)
	}
}
