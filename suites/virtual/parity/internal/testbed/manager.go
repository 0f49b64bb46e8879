package testbed

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/replicas"
)

const leaseName = "parity"

// Process runs one replica of a program until ctx ends.
type Process func(ctx context.Context) error

// Options are the choices for a controller of Tasks that all frameworks offer.
type Options struct {
	Logger         *slog.Logger // nil means the framework's global one
	LeaderElection bool
	// IgnoresStatus drops the updates of a Task that keep its generation.
	IgnoresStatus bool
}

// NewHarkProcess sets a controller up on hark.Manager. setUp gets a client from
// NewClient, whose writes the cache sees.
func NewHarkProcess(
	config *rest.Config, o Options, setUp func(api client.Client) hark.Options[Task],
) (Process, error) {
	kubeClient, err := kube.New(config, kube.Options{Scheme: Scheme})
	if err != nil {
		return nil, err
	}
	api, err := NewClient(kubeClient.Config())
	if err != nil {
		return nil, err
	}

	managerOptions := hark.ManagerOptions{Logger: o.Logger}
	if o.LeaderElection {
		election := replicas.Options{Namespace: metav1.NamespaceDefault, Name: leaseName}
		managerOptions.Replicas, err = replicas.New(kubeClient, election)
		if err != nil {
			return nil, err
		}
	}
	manager := hark.NewManager(kubeClient, managerOptions)

	options := setUp(api)
	if o.IgnoresStatus {
		options.Filter = hark.GenerationChanged[Task]
	}
	hark.New(manager, options)
	return manager.Run, nil
}

// RuntimeOptions configures a controller on controller-runtime.
type RuntimeOptions struct {
	Options
	Cache      cache.Options
	Controller controller.Options
	Adapter    Adapter
}

// Adapter says which parts of Hark a program on controller-runtime uses. The zero
// value is stock controller-runtime.
type Adapter struct {
	Cache          bool // harkctrl.NewManager, which the other parts need
	Queue          bool // harkctrl.NewQueue
	ReadYourWrites bool // clientgo.ReadYourWrites
	Wrap           bool // harkctrl.Wrap
	// Reads has the kinds whose reads the wrapper tracks.
	Reads []client.Object
}

// NewRuntimeProcess sets a controller up on controller-runtime. setUp adds the
// watches other than that of Tasks to the builder, and returns the reconciler.
func NewRuntimeProcess(
	config *rest.Config, o RuntimeOptions,
	setUp func(ctrl.Manager, *builder.Builder) (reconcile.Reconciler, error),
) (Process, error) {
	manager, err := o.newManager(config)
	if err != nil {
		return nil, err
	}
	b := o.newBuilder(manager)
	reconciler, err := setUp(manager, b)
	if err != nil {
		return nil, err
	}

	if o.Adapter.Wrap {
		options := harkctrl.WrapOptions{For: &Task{}, Reads: o.Adapter.Reads}
		wrapper, err := harkctrl.Wrap(manager, reconciler, options)
		if err != nil {
			return nil, err
		}
		b.WatchesRawSource(wrapper.Source())
		reconciler = wrapper.Reconciler()
	}
	return manager.Start, b.Complete(reconciler)
}

func (o RuntimeOptions) newManager(config *rest.Config) (ctrl.Manager, error) {
	options := ctrl.Options{
		Scheme:         Scheme,
		MapperProvider: func(*rest.Config, *http.Client) (meta.RESTMapper, error) { return mapper, nil },
		Cache:          o.Cache,

		LeaderElection:                o.LeaderElection,
		LeaderElectionID:              leaseName,
		LeaderElectionNamespace:       metav1.NamespaceDefault,
		LeaderElectionReleaseOnCancel: true,
	}
	options.Metrics.BindAddress = "0"
	if o.Logger != nil {
		options.Logger = logr.FromSlogHandler(o.Logger.Handler())
	}

	if !o.Adapter.Cache {
		return ctrl.NewManager(config, options)
	}
	if o.Adapter.ReadYourWrites {
		config = clientgo.ReadYourWrites(config)
	}
	return harkctrl.NewManager(config, options)
}

func (o RuntimeOptions) newBuilder(manager ctrl.Manager) *builder.Builder {
	options := o.Controller
	options.SkipNameValidation = new(true)
	if o.Adapter.Queue {
		options.NewQueue = harkctrl.NewQueue
	}

	b := ctrl.NewControllerManagedBy(manager).WithOptions(options)
	if o.IgnoresStatus {
		return b.For(&Task{}, builder.WithPredicates(predicate.GenerationChangedPredicate{}))
	}
	return b.For(&Task{})
}
