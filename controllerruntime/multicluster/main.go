// Command multicluster is a controller for a fleet of clusters, which come and go while it
// runs. It labels each pod with the name of its cluster.
//
// The cluster in which it runs is called the hub. To add a member, put its kubeconfig into a
// Secret of the hub's namespace "fleet". To remove the member, delete that Secret:
//
//	kubectl -n fleet create secret generic east --from-file=kubeconfig=east.yaml
//
// A kubeconfig can name programs to run and files to read, so let only administrators write
// these Secrets.
//
// This is an ordinary program on controller-runtime. It uses Hark in two lines: for the
// manager, and for the cache of each member.
package main

import (
	"context"
	"log/slog"
	"net/http"
	"os"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/cluster"
	"sigs.k8s.io/controller-runtime/pkg/controller"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
)

// fleetNamespace holds a Secret for each member.
const fleetNamespace = "fleet"

func main() {
	ctrl.SetLogger(logr.FromSlogHandler(slog.Default().Handler()))
	err := run(ctrl.SetupSignalHandler(), ctrl.GetConfigOrDie(), ctrl.Options{}, clientcmd.RESTConfigFromKubeConfig)
	if err != nil {
		slog.Error("The controller has failed", "error", err)
		os.Exit(1)
	}
}

// run runs the controller until ctx ends, and returns when all members have stopped.
func run(ctx context.Context, hub *rest.Config, options ctrl.Options, parse kubeconfigParser) error {
	options.Cache.DefaultNamespaces = map[string]cache.Config{fleetNamespace: {}}
	mgr, err := harkctrl.NewManager(hub, options)
	if err != nil {
		return err
	}

	f := &fleet{hub: mgr.GetClient(), parse: parse, option: memberOption(mgr), members: map[string]*member{}}
	defer f.removeAll()

	// All members share the workers, so one that does not answer must not keep them for long.
	f.pods, err = controller.NewTyped("pods", mgr, controller.TypedOptions[podRequest]{
		Reconciler:              labeler{f},
		MaxConcurrentReconciles: 8,
		ReconciliationTimeout:   10 * time.Second,
	})
	if err != nil {
		return err
	}

	if err := ctrl.NewControllerManagedBy(mgr).Named("members").For(&corev1.Secret{}).Complete(f); err != nil {
		return err
	}
	return mgr.Start(ctx)
}

// memberOption returns the settings of each member.
func memberOption(mgr ctrl.Manager) cluster.Option {
	return func(o *cluster.Options) {
		o.NewCache = harkctrl.NewCache
		o.Cache.DefaultTransform = cache.TransformStripManagedFields()

		// Every cluster has pods, so the members need no discovery of their own.
		o.MapperProvider = func(*rest.Config, *http.Client) (meta.RESTMapper, error) {
			return mgr.GetRESTMapper(), nil
		}
	}
}
