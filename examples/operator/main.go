// Command operator keeps a Deployment, a Service and a DNS record for each Site. Files stand for the
// records. In this directory:
//
//	kubectl apply -f crd.yaml -f rbac.yaml
//	go run . -zone "$(mktemp -d)" &
//	kubectl apply -n shop -f site.yaml
//	curl -X POST localhost:8088/refresh/shop/web  # an outside event: the record has changed
//
// The dashboard is at http://localhost:8088. To uninstall, delete the Sites first.
package main

import (
	"context"
	"flag"
	"log"
	"net/http"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/record"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/dash"
	"github.com/gocampus/hark/observe/metrics"
	"github.com/gocampus/hark/replicas"
)

const operatorName = "site-operator"

func main() {
	namespaces := flag.String("namespaces", "shop,blog", "namespaces to watch")
	zone := flag.String("zone", ".", "directory of the DNS records, shared by all replicas")
	public := flag.String("listen", ":8080", "address for /healthz, /readyz and /metrics")
	admin := flag.String("admin", "localhost:8088", "address for the dashboard and /refresh, which need no login")
	flag.Parse()
	config, _, err := kube.LoadConfig(kube.ConfigOptions{})
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, config, strings.Split(*namespaces, ","), *zone, serve(*public), serve(*admin)); err != nil {
		log.Fatal(err)
	}
}

func serve(address string) *http.ServeMux {
	mux := http.NewServeMux()
	server := &http.Server{Addr: address, Handler: mux, ReadTimeout: 10 * time.Second}
	go func() { log.Fatal(server.ListenAndServe()) }()
	return mux
}

// run joins the parts, and works until ctx ends.
func run(ctx context.Context, config *rest.Config, namespaces []string, zone string, public, admin *http.ServeMux) error {
	registry, board := prometheus.NewRegistry(), dash.New(dash.Options{})
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	collector, err := metrics.New(registry, metrics.Options{})
	if err != nil {
		return err
	}
	config, err = metrics.CountRequests(config, registry)
	if err != nil {
		return err
	}
	client, err := kube.New(config, kube.Options{Scheme: scheme})
	if err != nil {
		return err
	}
	elector, err := replicas.New(client, replicas.Options{Namespace: operatorName, Name: operatorName})
	if err != nil {
		return err
	}
	sites, err := newSiteClient(client.Config())
	if err != nil {
		return err
	}
	api, events := kubernetes.NewForConfigOrDie(client.Config()), record.NewBroadcaster(record.WithContext(ctx))
	events.StartRecordingToSink(&typedcorev1.EventSinkImpl{Interface: api.CoreV1().Events("")})
	r := reconciler{api, sites, events.NewRecorder(scheme, corev1.EventSource{Component: operatorName}), zone}

	manager := hark.NewManager(client, hark.ManagerOptions{
		Namespaces: informer.NamedNamespaces(namespaces...),
		Replicas:   elector,
		Observers:  []observe.Observer{collector, board},
	})
	controller := hark.New(manager, hark.Options[Site]{
		Reconcile: r.reconcile,
		Finalizer: hark.Finalizer[Site]{Name: "example.com/dns", Cleanup: r.cleanup},
		Watches:   []hark.Watch{hark.Owns[appsv1.Deployment](), hark.Owns[corev1.Service](), hark.Reads[corev1.Secret]()},
	})

	public.Handle("/", manager.Probes())
	public.Handle("/metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	admin.Handle("/", board)
	admin.HandleFunc("POST /refresh/{namespace}/{name}", func(w http.ResponseWriter, r *http.Request) {
		if err := controller.Enqueue(hark.Key{Namespace: r.PathValue("namespace"), Name: r.PathValue("name")}, 0); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable) // for example on a standby
		}
	})
	return manager.Run(ctx)
}
