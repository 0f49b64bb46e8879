// This command is the operator for Pools. ../README.md says how to run it.
package main

import (
	"context"
	"errors"
	"flag"
	"net/http"
	"os"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	clientscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	ctrlwebhook "sigs.k8s.io/controller-runtime/pkg/webhook"

	"github.com/gocampus/hark/clientgo"
	examplev1 "github.com/gocampus/hark/controllerruntime/example/internal/api/v1"
	"github.com/gocampus/hark/controllerruntime/example/internal/controller"
	"github.com/gocampus/hark/controllerruntime/example/internal/webhook"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/observe/dash"
)

// operatorName is also the name of the operator's namespace, ServiceAccount and
// Lease.
const operatorName = "pool-operator"

// options holds the values of the command's flags.
type options struct {
	metrics, probes, dashboard string              // the addresses to listen on
	webhook                    ctrlwebhook.Options // without a CertDir, the webhook is off
}

func main() {
	var o options
	flag.StringVar(&o.metrics, "metrics", ":8080", "address for /metrics")
	flag.StringVar(&o.probes, "probes", ":8081", "address for /healthz and /readyz")
	flag.StringVar(&o.dashboard, "dashboard", "localhost:8088",
		"address for the dashboard, which needs no login")
	flag.StringVar(&o.webhook.CertDir, "webhook-certs", "",
		"directory with tls.crt and tls.key; without it the webhook is off")
	flag.Parse()

	ctrl.SetLogger(klog.Background())
	if err := run(ctrl.SetupSignalHandler(), ctrl.GetConfigOrDie(), o); err != nil {
		ctrl.Log.Error(err, "the operator has stopped")
		os.Exit(1)
	}
}

// newScheme returns a scheme with the built-in kinds and Pool.
func newScheme() *runtime.Scheme {
	scheme := runtime.NewScheme()
	utilruntime.Must(clientscheme.AddToScheme(scheme))
	utilruntime.Must(examplev1.AddToScheme(scheme))
	return scheme
}

// run sets up the manager, and runs it until ctx ends.
func run(ctx context.Context, config *rest.Config, o options) error {
	// The dashboard is passed to the manager, which reports to it, and to
	// addDashboard, which serves its pages.
	board := dash.New(dash.Options{Program: operatorName})

	// Reconcile counts on the cache to show the pods that it has just created.
	config = clientgo.ReadYourWrites(config)
	mgr, err := harkctrl.NewManager(config, ctrl.Options{ // was ctrl.NewManager
		Scheme:                  newScheme(),
		Metrics:                 metricsserver.Options{BindAddress: o.metrics},
		HealthProbeBindAddress:  o.probes,
		WebhookServer:           ctrlwebhook.NewServer(o.webhook),
		LeaderElection:          true,
		LeaderElectionID:        operatorName,
		LeaderElectionNamespace: operatorName,
	}, board)
	if err != nil {
		return err
	}

	reconciler := &controller.PoolReconciler{
		Client:   mgr.GetClient(),
		Recorder: mgr.GetEventRecorder(operatorName),
	}
	if err := reconciler.SetupWithManager(mgr); err != nil {
		return err
	}
	if err := addWebhookAndProbes(mgr, o); err != nil {
		return err
	}
	if err := addDashboard(mgr, o.dashboard, board); err != nil {
		return err
	}

	return mgr.Start(ctx)
}

// addWebhookAndProbes adds the health probes, and the webhook if it has
// certificates. In that case the operator is ready only once the webhook is.
func addWebhookAndProbes(mgr ctrl.Manager, o options) error {
	isReady := healthz.Ping
	if o.webhook.CertDir != "" {
		if err := webhook.SetupWithManager(mgr); err != nil {
			return err
		}
		isReady = mgr.GetWebhookServer().StartedChecker()
	}

	return errors.Join(
		mgr.AddHealthzCheck("ping", healthz.Ping),
		mgr.AddReadyzCheck("started", isReady),
	)
}

// addDashboard serves Hark's dashboard for as long as the manager runs.
func addDashboard(mgr ctrl.Manager, address string, board http.Handler) error {
	server := &http.Server{Addr: address, Handler: board, ReadHeaderTimeout: 10 * time.Second}
	return mgr.Add(&manager.Server{
		Name:            "dashboard",
		Server:          server,
		ShutdownTimeout: new(time.Second),
	})
}
