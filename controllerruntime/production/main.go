// Command production shows a main for hark.Manager that is ready for a cluster. It has leader
// election, a validating webhook, authenticated metrics, Events and probes. The operator itself
// is in backup.go, and its CRD, RBAC and webhook configuration are in config.
//
// Hark has no servers of its own. So a controller-runtime manager without controllers serves
// the webhook, the metrics and the probes, and runs Hark's manager as a Runnable. That also
// gives the right order on SIGTERM:
//
//  1. Hark lets the running reconciles finish, and then releases the Lease.
//  2. The webhook stops. Until now, a reconcile may have needed it to write a Backup.
//  3. The metrics, the probes and the sending of Events stop.
package main

import (
	"context"
	"flag"
	"log/slog"
	"os"

	"github.com/go-logr/logr"
	batchv1 "k8s.io/api/batch/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/metrics/filters"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/webhook"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/metrics"
	"github.com/gocampus/hark/replicas"
)

// operatorName is also the name of the operator's namespace, ServiceAccount and Lease.
const operatorName = "backup-operator"

var (
	metricsAddress = flag.String("metrics", ":8443", "address for /metrics, which needs a token")
	probesAddress  = flag.String("probes", ":8081", "address for /healthz and /readyz")
	webhookPort    = flag.Int("webhook-port", 9443, "port of the webhook")
	webhookCerts   = flag.String("webhook-certs", "/etc/webhook", "directory with the webhook's tls.crt and tls.key")
)

func main() {
	flag.Parse()
	ctrl.SetLogger(logr.FromSlogHandler(slog.Default().Handler()))

	client, err := kube.New(ctrl.GetConfigOrDie(), kube.Options{Scheme: scheme})
	exitOn(err)
	host := newHost(client)
	controllers := newControllers(client, reconciler{events: host.GetEventRecorder(operatorName)})

	// Exit at once after an error, because another replica may have the Lease by now. The host
	// would first wait for its servers, and during a shutdown it would only log the error.
	exitOn(host.Add(manager.RunnableFunc(func(ctx context.Context) error {
		exitOn(controllers.Run(ctx))
		return nil
	})))
	exitOn(host.Start(ctrl.SetupSignalHandler()))
}

// newHost returns the manager with the servers. Do not read through its client, which would
// start a second cache.
func newHost(client *kube.Client) ctrl.Manager {
	host, err := ctrl.NewManager(client.Config(), ctrl.Options{
		Scheme:                 scheme,
		HealthProbeBindAddress: *probesAddress,
		WebhookServer:          webhook.NewServer(webhook.Options{Port: *webhookPort, CertDir: *webhookCerts}),

		// Without a CertDir, the metrics server signs a certificate for itself.
		Metrics: metricsserver.Options{
			BindAddress:    *metricsAddress,
			SecureServing:  true,
			FilterProvider: filters.WithAuthenticationAndAuthorization,
		},
	})
	exitOn(err)
	exitOn(ctrl.NewWebhookManagedBy(host, &Backup{}).WithValidator(validator{}).Complete())

	// Readiness must not depend on Hark's caches, because a Service sends requests only to
	// ready pods. One missing permission would otherwise cut the webhook off.
	exitOn(host.AddHealthzCheck("ping", healthz.Ping))
	exitOn(host.AddReadyzCheck("webhook", host.GetWebhookServer().StartedChecker()))
	return host
}

// newControllers returns Hark's manager. The leader election is Hark's too, so that a standby
// keeps its caches up to date.
func newControllers(client *kube.Client, r reconciler) *hark.Manager {
	collector, err := metrics.New(ctrlmetrics.Registry, metrics.Options{})
	exitOn(err)
	elector, err := replicas.New(client, replicas.Options{Namespace: operatorName, Name: operatorName})
	exitOn(err)

	controllers := hark.NewManager(client, hark.ManagerOptions{
		Replicas:  elector,
		Observers: []observe.Observer{collector},
	})
	hark.New(controllers, hark.Options[Backup]{
		FieldManager: operatorName,
		Reconcile:    r.reconcile,
		Watches:      []hark.Watch{hark.Owns[batchv1.CronJob]()},
	})
	return controllers
}

func exitOn(err error) {
	if err != nil {
		slog.Error("the operator exits", "error", err)
		os.Exit(1)
	}
}
