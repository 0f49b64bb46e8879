package root

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
)

// shownKeys is a controller with fixed keys.
type shownKeys struct {
	name      string
	host      string
	keys      []telemetry.KeyStatus
	leases    []membership.LeaseStatus
	informers []telemetry.Informer
}

func (c shownKeys) Status() telemetry.Status {
	return telemetry.Status{
		Name:      cmp.Or(c.name, "rollout"),
		Host:      c.host,
		Synced:    true,
		Workers:   2,
		Informers: c.informers,
		Replicas:  membership.Status{Identity: "a", Leases: c.leases},
		Kind: kube.Kind{
			GVR: corev1.SchemeGroupVersion.WithResource("configmaps"),
			GVK: corev1.SchemeGroupVersion.WithKind("ConfigMap"),
		},
	}
}

func (c shownKeys) Keys() []telemetry.KeyStatus  { return c.keys }
func (c shownKeys) Objects(func(watch.Key) bool) {}
func (c shownKeys) Requeue(watch.Key) error      { return nil }

func (c shownKeys) Object(k watch.Key) (*wire.Object, bool) {
	object, err := codec.Encode(&corev1.ConfigMap{Name: k.Name})
	return object, err == nil
}

// dashboard serves a dashboard with a parked key, and a name that exists in two namespaces.
func dashboard(t *testing.T, actions bool) (addr string) {
	t.Helper()
	board := dash.New(dash.Options{Program: "web-operator", Actions: actions})
	since := time.Now().Add(-time.Hour)
	board.Attach(shownKeys{keys: []telemetry.KeyStatus{
		{
			Key:   watch.Key{Namespace: "shop", Name: "checkout"},
			State: telemetry.Parked, Since: since, Tries: 3, Error: "spec.image: Required value",
		},
		{Key: watch.Key{Namespace: "shop", Name: "cart"}, State: telemetry.Queued, Since: since},
		{
			Key:   watch.Key{Namespace: "data", Name: "cart"},
			State: telemetry.Queued, Since: since, Cause: &telemetry.Cause{Reason: telemetry.ReasonInitial},
		},
	}})

	server := httptest.NewServer(board)
	t.Cleanup(server.Close)
	return strings.TrimPrefix(server.URL, "http://")
}

func TestInspect_showsFailingKeysAndTheirErrors(t *testing.T) {
	addr := dashboard(t, false)
	for _, c := range []struct {
		args string
		want []string
	}{
		{"inspect " + addr, []string{
			`^web-operator  up [\d.]+m?s  \d\d:`,
			`! rollout/shop/checkout is parked, not retried any more +60m +spec.image: Required value`,
			`rollout +has a backlog|rollout +keeping up`,
			`rollout/shop/checkout +parked +60m +3`,
		}},
		{"inspect " + strings.TrimPrefix(addr, "127.0.0.1"), []string{`^web-operator`}},
		{"inspect --lang zh http://" + addr + "/#token=x", []string{`rollout/shop/checkout 已搁置，不再重试`}},
		{"inspect " + addr + " checkout", []string{
			`^rollout/shop/checkout  ConfigMap  parked`,
			`ERROR +spec.image: Required value`,
			`kind: ConfigMap`,
		}},
		{"inspect " + addr + " data/cart", []string{
			`^rollout/data/cart  ConfigMap  queued`,
			`WHY +existed at the start`,
			`AHEAD +1`,
		}},
	} {
		got := run(t.Context(), nil, append([]string{"hark"}, strings.Fields(c.args)...)...)
		if missing := inOrder(got.out, c.want); got.code != cmdutil.ExitDone || got.err != "" || missing != "" {
			t.Errorf("%s: no %s in\n%s", c.args, missing, got)
		}
	}
}

// readingKeys is a controller whose keys read a Secret and a list.
type readingKeys struct{ shownKeys }

var secretKind = &kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind("Secret")}

func (readingKeys) MissingObjects() map[watch.Key]telemetry.Read { return nil }

func (readingKeys) Reads(watch.Key) []telemetry.Read {
	return []telemetry.Read{
		{Kind: secretKind, Key: watch.Key{Namespace: "shop", Name: "login"}},
		{Kind: secretKind, Key: watch.Key{Namespace: "shop"}, IsList: true, Selector: "app=web"},
	}
}

func TestInspect_showsWhatAKeyReads(t *testing.T) {
	board := dash.New(dash.Options{})
	hooks := board.Attach(readingKeys{})
	ended := &telemetry.Reconcile{Causes: []telemetry.Cause{
		{
			Reason:    telemetry.ReasonWatch,
			IsViaRead: true,
			Kind:      secretKind,
			Key:       watch.Key{Namespace: "shop", Name: "login"},
			Type:      watch.EventModified,
		},
	}}
	ended.Item = watch.Key{Namespace: "shop", Name: "cart"}
	ended.Started = time.Now()
	ended.Outcome = workqueue.Succeeded
	hooks.Ended(t.Context(), ended)
	server := httptest.NewServer(board)
	defer server.Close()

	for lang, want := range map[string][]string{
		"en": {
			`READS +Secret shop/login`,
			`READS +list of Secret in shop: app=web`,
			`Secret login \w+, which it reads`,
		},
		"zh": {`读取 +Secret shop/login`, `shop 中的 Secret 列表`, `此 key 读取了它`},
	} {
		got := run(t.Context(), nil, "hark", "inspect", "--lang", lang, server.URL, "rollout/shop/cart")
		if missing := inOrder(got.out, want); got.code != cmdutil.ExitDone || missing != "" {
			t.Errorf("%s: no %s in\n%s", lang, missing, got)
		}
	}
}

func TestInspect_staysTrueUnderABacklog(t *testing.T) {
	board := dash.New(dash.Options{})
	since := time.Now().Add(-time.Hour)
	hooks := board.Attach(shownKeys{keys: []telemetry.KeyStatus{
		{
			Key:   watch.Key{Namespace: "data", Name: "hangs"},
			State: telemetry.Running, Since: since, Stuck: true, Stack: "main.reconcile\n\tmain.go:12\n",
		},
		{Key: watch.Key{Namespace: "shop", Name: "first"}, State: telemetry.Queued, Since: since},
		{
			Key:   watch.Key{Namespace: "shop", Name: "fails"},
			State: telemetry.Queued, Since: since, Failing: true, Tries: 13, Error: "refused",
			Class: workqueue.Routine, Lane: "tenant-a", Wait: 42 * time.Second,
		},
		{
			Key:   watch.Key{Namespace: "shop", Name: "limited"},
			State: telemetry.Retrying, Since: since, Failing: true, Tries: 2, Error: "refused",
			Next: since, Limited: true,
		},
	}})

	written, err := codec.Encode(&corev1.ConfigMap{
		Name:          "a",
		ManagedFields: []metav1.ManagedFieldsEntry{{Manager: "ci-bot"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	hooks.Changed(telemetry.Cause{
		Reason: telemetry.ReasonWatch, Received: time.Now(), Kind: &kube.Kind{}, New: written,
	})
	server := httptest.NewServer(board)
	defer server.Close()

	for args, want := range map[string][]string{
		"": {
			`! rollout/data/hangs is stuck`,
			`! 2 keys are failing and will be retried +60m +refused`,
			`FAILING`,
			`1/2 +2 `,
			`NAMESPACE +QUEUED +WORKER TIME +CACHED`,
			`data +0 +60s`,
			`shop +2 `,
			`WRITER +CHANGES`,
			`ci-bot +1`,
			`rollout/shop/fails +queued +60m +13 +about 42s +refused`,
			`limited +retrying +60m +2 +retry limit`,
		},
		"--lang zh": {`rollout/data/hangs 卡住了`, `负载来自哪里`, `写入方`},
		"hangs":     {`ConfigMap  stuck`, `STACK`, `main.reconcile`, `    main.go:12`},
		"fails": {
			`ERROR +refused`, `CLASS +routine`, `LANE +tenant-a`, `EXPECTED WAIT +about 42s`, `AHEAD +1`,
		},
		"limited": {`WAITS FOR +retry limit`},
	} {
		got := run(t.Context(), nil,
			append([]string{"hark", "inspect", server.URL}, strings.Fields(args)...)...)
		if missing := inOrder(got.out, want); got.code != cmdutil.ExitDone || missing != "" {
			t.Errorf("%s: no %s in\n%s", args, missing, got)
		}
	}
}

// growingKeys is a controller that has no keys in the first call of Keys.
type growingKeys struct {
	shownKeys
	asked *atomic.Bool
}

func (c growingKeys) Keys() []telemetry.KeyStatus {
	if !c.asked.Swap(true) {
		return nil
	}
	return c.keys
}

func TestInspect_findsAKeyThatIsNewerThanTheLastList(t *testing.T) {
	board := dash.New(dash.Options{})
	board.Attach(growingKeys{
		shownKeys{keys: []telemetry.KeyStatus{
			{Key: watch.Key{Namespace: "shop", Name: "new"}, State: telemetry.Queued},
		}},
		new(atomic.Bool),
	})
	server := httptest.NewServer(board)
	defer server.Close()

	// The first command makes the dashboard list the keys while there are none.
	run(t.Context(), nil, "hark", "inspect", server.URL)
	if got := run(
		t.Context(), nil, "hark", "inspect", server.URL, "shop/new",
	); !strings.HasPrefix(got.out, "rollout/shop/new  ConfigMap  queued") {
		t.Errorf("%s; want the key", got)
	}
}

func TestInspect_printsTheDocumentAsJSON(t *testing.T) {
	addr := dashboard(t, false)
	var status dashapi.Status
	if got := run(
		t.Context(), nil, "hark", "inspect", addr, "-o", "json",
	); json.Unmarshal([]byte(got.out), &status) != nil || status.Schema != dashapi.Schema {
		t.Errorf("%s; want a document of %s", got, dashapi.Schema)
	}

	var details dashapi.KeyDetails
	if got := run(
		t.Context(), nil, "hark", "inspect", addr, "rollout/shop/checkout", "-o", "json",
	); json.Unmarshal([]byte(got.out), &details) != nil || details.Tries != 3 {
		t.Errorf("%s; want a key with 3 tries", got)
	}
}

func TestInspect_explainsAWrongAddressOrKey(t *testing.T) {
	addr := dashboard(t, false)
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()

	for args, want := range map[string]struct {
		code int
		text string
	}{
		"inspect":                            {cmdutil.ExitUsage, "the address of a dashboard is missing"},
		"inspect ftp://a":                    {cmdutil.ExitUsage, "ftp://a is not an address"},
		"inspect " + addr + " a b":           {cmdutil.ExitUsage, "at most one key, but also got b"},
		"inspect " + addr + " -o xml":        {cmdutil.ExitUsage, "xml"},
		"inspect 127.0.0.1:" + closedPort(t): {cmdutil.ExitError, "no dashboard answers at"},
		"inspect " + other.URL:               {cmdutil.ExitError, "is not a dashboard of Hark"},
		"inspect " + addr + " cart": {
			cmdutil.ExitError, "several keys are named cart\ntry: rollout/data/cart, rollout/shop/cart",
		},
		"inspect " + addr + " nothing":     {cmdutil.ExitError, "knows no key nothing"},
		"inspect " + addr + " x/shop/cart": {cmdutil.ExitError, `shows no controller "x"`},
	} {
		got := run(t.Context(), nil, append([]string{"hark"}, strings.Fields(args)...)...)
		if got.code != want.code || !strings.Contains(got.err, want.text) || got.out != "" {
			t.Errorf("%s: %s\nwant %d, %s", args, got, want.code, want.text)
		}
	}
}

func TestDash_rejectsInvalidAddresses(t *testing.T) {
	for args, want := range map[string]string{
		"demo --dash 8088":                "--dash must be HOST:PORT or off, not 8088",
		"demo --dash off --dash-actions":  "--dash-actions needs --dash HOST:PORT",
		"demo --dash off --dash-host a":   "--dash-host needs --dash HOST:PORT",
		"demo --dash-host a:8088":         `--dash-host must be a host name without a port, not "a:8088"`,
		"demo --dash " + silentAddress(t): "the dashboard cannot be served",
	} {
		got := run(t.Context(), nil, append([]string{"hark"}, strings.Fields(args)...)...)
		if got.code == cmdutil.ExitDone || !strings.Contains(got.err, want) {
			t.Errorf("%s: %s\nwant %s", args, got, want)
		}
	}
}

func TestDash_answersUnderItsFurtherNames(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	hark := c.watch("configmaps", "--dash", "127.0.0.1:0", "--dash-host", "dash.example.com,other.example.com")
	hark.says("dashboard: ")
	address := regexp.MustCompile(`http://\S+`).FindString(hark.err.String())

	for host, want := range map[string]int{
		"Other.example.com:80": http.StatusOK,
		"evil.example.com":     http.StatusForbidden,
	} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address+"api/state", nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Host = host

		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_ = answer.Body.Close()
		if answer.StatusCode != want {
			t.Errorf("%s: %d, want %d", host, answer.StatusCode, want)
		}
	}

	http.DefaultClient.CloseIdleConnections()
}

func TestDash_showsWhoChangedAnObjectOfARun(t *testing.T) {
	c := newCluster(t, harktest.Options{TrackManagedFields: true})
	m := c.createConfigMap("settings", "1")
	hark := c.run("configmaps", "--dash", "127.0.0.1:0", "--", program(t, "by-name"))
	hark.prints("settings ADDED | done")

	m.Data["n"] = "2"
	c.do(c.Update(t.Context(), m))
	hark.prints("settings MODIFIED | done")
	address := regexp.MustCompile(`http://\S+`).FindString(hark.err.String())
	waitInspect(t,
		regexp.MustCompile(`succeeded .* ConfigMap settings modified \(\S+\) data.n: "1" → "2"`),
		address, "settings")

	// A change to a long value is shown by the name of its field alone.
	m.Data["n"] = strings.Repeat("long", 30)
	c.do(c.Update(t.Context(), m))
	hark.prints("settings MODIFIED | done")
	waitInspect(t,
		regexp.MustCompile(`succeeded .* ConfigMap settings modified \(\S+\) data.n\n`),
		address, "settings")

	waitInspect(t, regexp.MustCompile(`  up \S+  API server v1\.37\.3  `), address)
	waitInspect(t, regexp.MustCompile(`CACHED\ndefault +0 .* 1 KiB\n\nWRITER +CHANGES\n[^(\s]+ +2\n`), address)

	c.do(c.Delete(t.Context(), m))
	hark.prints("settings DELETED | done")
	waitInspect(t,
		regexp.MustCompile(`^configmaps/default/settings  ConfigMap  deleted .*\n\n.*\n.* ConfigMap settings deleted`),
		address, "settings")
}

func TestInspect_showsWhyAChangeCausedNoRun(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	m := c.createConfigMap("settings", "1")
	hark := c.run("configmaps", "-l", "!ignored", "--when", `object.data.n == "1"`,
		"--dash", "127.0.0.1:0", "--", program(t, "by-name"))
	hark.prints("settings ADDED | done")

	c.do(c.Change(t.Context(), m, func() { m.Data["n"] = "2" }))
	waitInspect(t,
		regexp.MustCompile(`DROPPED BY FILTER +1 change, the last \S+ ago\nNO RUN FOR +\S+ ConfigMap settings modified data.n: "1" → "2"\n`),
		hark.dashAddress(), "settings")
	waitInspect(t,
		regexp.MustCompile(`SCOPE\nconfigmaps +watching +\S+ +1 +1 KiB .* namespace default.*!ignored\n`),
		hark.dashAddress())
}

func TestInspect_doesNotListAChangeThatTheFormerLeaderHasRun(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	m := c.createConfigMap("settings", "1")
	command := []string{
		"configmaps", "--leader-elect", leaseNameFlag, "--on", "update", "--when", `object.data.n == "2"`,
		"--dash", "127.0.0.1:0", "--", program(t, "by-name"),
	}

	first := c.run(command...)
	first.says("held by this process since ")
	second := c.run(command...)
	second.says(", standing by")
	waitInspect(t, regexp.MustCompile(`HELD BY`), second.dashAddress(), "settings")

	c.do(c.Change(t.Context(), m, func() { m.Data["n"] = "2" }))
	first.prints("settings MODIFIED | done")

	first.interrupt()
	second.says("held by this process since ")

	c.do(c.Change(t.Context(), m, func() { m.Data["n"] = "3" }))
	got := waitInspect(t, regexp.MustCompile(`NO RUN FOR .*"2" → "3"\n`), second.dashAddress(), "settings")
	if strings.Count(got, "NO RUN FOR") != 1 {
		t.Errorf("want only the dropped change in\n%s", got)
	}
}

// startController runs a controller with a dashboard until the test ends. It
// returns the address of the dashboard, and a clientset that shares the
// controller's transport, so its writes count as the controller's own.
func startController[T any](c *cluster, o hark.Options[T]) (addr string, api kubernetes.Interface) {
	c.t.Helper()
	client, err := kube.New(c.Config(), kube.Options{})
	c.do(err)
	c.t.Cleanup(client.CloseIdle)
	api, err = kubernetes.NewForConfigAndClient(client.Config(), client.HTTP())
	c.do(err)

	board := dash.New(dash.Options{})
	server := httptest.NewServer(board)
	c.t.Cleanup(server.Close)

	o.Name = "operator"
	o.Reconcile = func(context.Context, *hark.Cache, hark.Key, *T) (hark.Result, error) {
		return hark.Result{}, nil
	}
	controller := hark.New(hark.NewManager(client, hark.ManagerOptions{
		Observers: []observe.Observer{telemetry.Public(board)},
		Logger:    slog.New(slog.DiscardHandler),
	}), o)

	ended := make(chan error)
	go func() { ended <- controller.Run(c.t.Context()) }()
	c.t.Cleanup(func() { <-ended })
	return server.URL, api
}

func TestInspect_showsWhatADroppedUpdateChangedAndWhoWroteIt(t *testing.T) {
	c := newCluster(t, harktest.Options{TrackManagedFields: true})
	c.do(c.Create(t.Context(), &corev1.Secret{
		Namespace: "default", Name: "login",
		Data: map[string][]byte{"password": []byte("old-password")},
	}))
	addr, api := startController(c, hark.Options[corev1.Secret]{
		Filter: func(_, new *corev1.Secret) bool { return new.Labels["run"] != "" },
	})
	patch := func(manager, patch string) {
		_, err := api.CoreV1().Secrets("default").Patch(t.Context(), "login", types.MergePatchType,
			[]byte(patch), metav1.PatchOptions{FieldManager: manager})
		c.do(err)
	}
	waitInspect(t, regexp.MustCompile(`succeeded`), addr, "login")

	patch("alice", `{"metadata":{"labels":{"tier":"gold"}}}`)
	patch("rotator", `{"data":{"password":"bmV3LXBhc3N3b3Jk"}}`)
	waitInspect(t, regexp.MustCompile(`DROPPED BY FILTER +2 changes, .*\n`+
		`NO RUN FOR +\S+ Secret login modified \(rotator\) data.password: "\(REDACTED\)" → "\(REDACTED/CHANGED\)"\n`+
		`NO RUN FOR +\S+ Secret login modified \(alice\) metadata.labels.*gold.*\n\n`), addr, "login")
	waitInspect(t, regexp.MustCompile(`未触发运行 .*\(alice\)`), addr, "login", "--lang", "zh")

	// Neither password may appear, in plain text or in base64.
	got := run(t.Context(), nil, "hark", "inspect", addr, "login", "-o", "json")
	if regexp.MustCompile(`-password|b2xkLXBhc3N3b3Jk|bmV3LXBhc3N3b3Jk`).MatchString(got.out) {
		t.Errorf("a value of the Secret in\n%s", got)
	}

	// This change passes the filter. Its run sees the dropped changes too, so
	// they are no longer listed.
	patch("bob", `{"metadata":{"labels":{"run":"now"}}}`)
	waitInspect(t, regexp.MustCompile(`DROPPED BY FILTER +2 changes, .*\n\n.*\n.*succeeded .*\(bob\)`),
		addr, "login")
}

func TestInspect_namesTheFinalizersOfATerminatingObject(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	m := c.createConfigMap("settings", "1")
	c.do(c.Change(t.Context(), m, func() {
		m.Finalizers = []string{"example.com/backup", "example.com/audit"}
	}))
	addr, _ := startController(c, hark.Options[corev1.ConfigMap]{})
	waitInspect(t, regexp.MustCompile(`ConfigMap  done  \S+\n\nTIME`), addr, "settings")

	c.do(c.Delete(t.Context(), m))
	waitInspect(t,
		regexp.MustCompile(`ConfigMap  terminating\nBEING DELETED +waits for 2 finalizers: example.com/backup, example.com/audit\n`),
		addr, "settings")
	waitInspect(t,
		regexp.MustCompile(`ConfigMap  删除中\n正在删除 +等待 2 个 finalizer：example.com/backup`),
		addr, "settings", "--lang", "zh")
}

func TestInspect_namesChildrenThatNoWatchSelects(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	owner := c.createConfigMap("settings", "1")
	addr, api := startController(c, hark.Options[corev1.ConfigMap]{Watches: []hark.Watch{
		hark.Owns[corev1.Secret]().WithLabelSelector("app=web"),
		hark.Owns[corev1.Secret]().WithLabelSelector("app=db"),
		hark.Owns[corev1.ServiceAccount]().WithLabelSelector("app=web"),
		hark.Owns[corev1.ServiceAccount](),
	}})
	waitInspect(t, regexp.MustCompile(`succeeded`), addr, "settings")

	child := func(name, app string, ownerUID types.UID) metav1.ObjectMeta {
		return metav1.ObjectMeta{
			Namespace: "default",
			Name:      name,
			Labels:    map[string]string{"app": app},
			OwnerReferences: []metav1.OwnerReference{
				{APIVersion: "v1", Kind: "ConfigMap", Name: owner.Name, UID: ownerUID, Controller: new(true)},
			},
		}
	}

	// Only "unseen" is to be reported. The other children match one of the
	// watches, or have another owner.
	for _, metadata := range []metav1.ObjectMeta{
		child("unseen", "typo", owner.UID),
		child("seen", "db", owner.UID),
		child("foreign", "typo", "other"),
	} {
		_, err := api.CoreV1().Secrets("default").Create(t.Context(),
			&corev1.Secret{ObjectMeta: metadata}, metav1.CreateOptions{})
		c.do(err)
	}
	_, err := api.CoreV1().ServiceAccounts("default").Create(t.Context(),
		&corev1.ServiceAccount{ObjectMeta: child("seen", "typo", owner.UID)}, metav1.CreateOptions{})
	c.do(err)

	waitInspect(t, regexp.MustCompile(`  done  \S+\n`+
		`CHILD NOT WATCHED +Secret default/unseen, written \S+ ago with labels that do not match app=web or app=db\n\n`),
		addr, "settings")
	waitInspect(t,
		regexp.MustCompile(`未监听的子对象 +Secret default/unseen，.*app=web 或 app=db`),
		addr, "settings", "--lang", "zh")

	// An unwatched child may be intended, so the overview reports no problem.
	waitInspect(t, regexp.MustCompile(`Nothing needs attention`), addr)

	unseen := &corev1.Secret{Namespace: "default", Name: "unseen"}

	// The report goes away even though another client corrects the label.
	c.do(c.Change(t.Context(), unseen, func() { unseen.Labels["app"] = "web" }))
	waitInspect(t, regexp.MustCompile(`  done  \S+\n\nTIME`), addr, "settings")
}

func TestInspect_printsEachSelectorOnce(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	addr, _ := startController(c, hark.Options[corev1.ConfigMap]{Watches: []hark.Watch{
		hark.Owns[corev1.Secret]().WithLabelSelector("app=web"),
		hark.Owns[corev1.Secret]().WithLabelSelector("app=db").OnDemand(),
	}})

	out := waitInspect(t, regexp.MustCompile(`operator +idle(?s:.*)\nsecrets .*\nsecrets `), addr)
	for _, text := range []string{"app=web", "app=db", " only)"} {
		if n := strings.Count(out, text); n != 1 {
			t.Errorf("%q is printed %d times:\n%s", text, n, out)
		}
	}
}

func TestInspect_saysHowAParkedKeyRunsAgain(t *testing.T) {
	for actions, want := range map[bool]string{
		false: "RUNS AGAIN  when its object or a related one changes; " +
			"to run it by hand, start hark with --dash-actions, or set dash.Options.Actions\n",
		true: "RUNS AGAIN  when its object or a related one changes, or by hand: " +
			"http://ADDR/#/keys/rollout/shop/checkout\n",
	} {
		addr := dashboard(t, actions)
		got := run(t.Context(), nil, "hark", "inspect", addr, "checkout")
		want = strings.Replace(want, "ADDR", addr, 1)
		if !strings.Contains(got.out, want) {
			t.Errorf("no %q in\n%s", want, got)
		}

		if got := run(
			t.Context(), nil, "hark", "inspect", addr, "data/cart",
		); strings.Contains(got.out, "RUNS AGAIN") {
			t.Errorf("a queued key: %s", got)
		}
	}
}

// waitInspect calls "hark inspect" until its output matches, because the output of a program may
// come before the end of its run.
func waitInspect(t *testing.T, want *regexp.Regexp, args ...string) (output string) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; {
		got := run(t.Context(), nil, append([]string{"hark", "inspect"}, args...)...)
		if want.MatchString(got.out) {
			return got.out
		}
		if time.Now().After(deadline) {
			t.Fatalf("no %s in\n%s", want, got)
		}
	}
}

func TestInspect_numbersTriesAsRunDoes(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	m := c.createConfigMap("fails", "0")
	hark := c.run("configmaps", "--dash", "127.0.0.1:0", "--backoff", "1h..1h", "--", program(t, "by-name"))
	hark.says("fails ADDED: failed")

	// The backoff is an hour, so only the changes cause further tries.
	for n, try := range []string{"2", "3"} {
		outlastOwnWrites()
		c.do(c.Change(t.Context(), m, func() { m.Data["n"] = try }))
		hark.says("fails ADDED, try " + try + ": failed")
		address := regexp.MustCompile(`http://\S+`).FindString(hark.err.String())
		waitInspect(t,
			regexp.MustCompile(`TRIES +`+try+`\n(.*\n)*.* `+try+` +failed(.*\n).* `+strconv.Itoa(n+1)+` +failed`),
			address, "fails")
	}
}

// dashAddress waits for the address of the dashboard.
func (l *live) dashAddress() string {
	l.says("dashboard: http://")
	return regexp.MustCompile(`http://\S+`).FindString(l.err.String())
}

func TestInspect_leadsWithTheClustersInTrouble(t *testing.T) {
	board := dash.New(dash.Options{})
	for _, host := range []string{"east:6443", "north:6443", "west:6443/k8s"} {
		status := reflector.Status{Phase: reflector.PhaseWatching, Synced: true}
		if host != "north:6443" {
			status.Stale = true
			status.Reason = &watcherr.Error{Type: watcherr.Unavailable, Code: 503, Message: "no etcd"}
		}

		cluster := shownKeys{name: host[:4], host: host}
		for _, resource := range []string{"pods", "secrets"} {
			kind := kube.Kind{GVR: corev1.SchemeGroupVersion.WithResource(resource)}
			cluster.informers = append(cluster.informers,
				telemetry.Informer{Kind: kind, Reflector: status, Objects: 10})
		}
		board.Attach(cluster)
	}
	server := httptest.NewServer(board)
	defer server.Close()

	for lang, want := range map[string][]string{
		"en": {
			"3 clusters", "! cluster east:6443, pods and 1 more: .*no etcd",
			"! cluster west:6443/k8s, pods and 1 more: .*no etcd", "pods +fails in 2/3 clusters .* 30 ",
		},
		"zh": {"3 个集群", "! 集群 east:6443 的 pods", "! 集群 west:6443/k8s 的 pods", "2/3 个集群出错"},
	} {
		got := run(t.Context(), nil, "hark", "inspect", "--lang", lang, server.URL)
		if inOrder(got.out, want) != "" || strings.Count(got.out, "! ") != 2 {
			t.Errorf("want two problems, and %q in\n%s", want, got)
		}
	}
}

func TestInspect_saysWhyKeysWait(t *testing.T) {
	keys := []telemetry.KeyStatus{{
		Key:   watch.Key{Namespace: "shop", Name: "a"},
		State: telemetry.Waiting, Failing: true, Error: "no answer yet",
	}}
	stale := telemetry.Informer{
		Kind: kube.Kind{GVR: corev1.SchemeGroupVersion.WithResource("secrets")},
		Reflector: reflector.Status{
			Phase:  reflector.PhaseWaiting,
			Synced: true,
			Stale:  true,
			Reason: &watcherr.Error{Type: watcherr.Forbidden, Message: "no right"},
		},
	}

	for _, c := range []struct {
		informers []telemetry.Informer
		lang      string
		want      []string
	}{
		{[]telemetry.Informer{stale}, "en", []string{
			"! secrets: forbidden, cache is stale; 1 key waits in rollout .*no right",
			"secrets +forbidden, cache is stale",
			"rollout/shop/a +waiting .*no answer yet",
		}},
		{[]telemetry.Informer{stale}, "zh", []string{"缓存已过期；rollout 有 1 个 key 在等待"}},
		{nil, "en", []string{
			"! rollout: 1 key waits for a cache or the API server .*no answer yet",
			"rollout +waiting +0", // the state of the controller, and its queue
		}},
	} {
		board := dash.New(dash.Options{})
		board.Attach(shownKeys{keys: keys, informers: c.informers})
		server := httptest.NewServer(board)
		got := run(t.Context(), nil, "hark", "inspect", "--lang", c.lang, server.URL)
		server.Close()

		if inOrder(got.out, c.want) != "" || strings.Count(got.out, "! ") != 1 {
			t.Errorf("want one problem, and %q in\n%s", c.want, got)
		}
	}
}

func TestInspect_saysWhoWorks(t *testing.T) {
	foreign := []telemetry.KeyStatus{{Key: watch.Key{Name: "x"}, State: telemetry.Elsewhere, Holder: "b"}}
	standby := shownKeys{keys: foreign, leases: []membership.LeaseStatus{{Holder: "b"}}}

	for _, c := range []struct {
		shown shownKeys
		args  string
		want  []string
	}{
		{standby, "", []string{"is standing by", "Working elsewhere: b", "rollout +standing by"}},
		{standby, "--lang zh", []string{"本进程正在待命", "b 正在工作"}},
		{standby, "x", []string{"not handled here", "HELD BY +b"}},
		{
			shownKeys{
				keys:   foreign,
				leases: []membership.LeaseStatus{{Holder: "a", Working: true}, {Holder: "b"}},
			},
			"",
			[]string{"keys of this process", "elsewhere: b"},
		},
		{
			shownKeys{leases: []membership.LeaseStatus{
				{Lease: "shop/l", Vacant: true, Reason: "Forbidden", Message: "no right"},
			}},
			"",
			[]string{"! rollout: no leader is known .* shop/l .*no right"},
		},
		{
			shownKeys{keys: []telemetry.KeyStatus{
				{State: telemetry.Parked, Error: `no "x"`},
				{State: telemetry.Parked, Error: `no "y"`},
			}},
			"",
			[]string{`2 keys are parked, not retried any more\W+no "x"`},
		},
	} {
		board := dash.New(dash.Options{})
		board.Attach(c.shown)
		server := httptest.NewServer(board)
		got := run(t.Context(), nil,
			append([]string{"hark", "inspect", server.URL}, strings.Fields(c.args)...)...)
		server.Close()

		if inOrder(got.out, c.want) != "" || strings.Contains(got.out, "Nothing needs attention") {
			t.Errorf("want %q in\n%s", c.want, got)
		}
	}
}
