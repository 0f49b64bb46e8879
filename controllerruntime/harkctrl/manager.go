package harkctrl

import (
	"errors"
	"fmt"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/metrics"
)

// NewManager is like manager.New, and returns controller-runtime's own manager, with Hark's cache. observers, such as the
// dashboard of package observe/dash, see all controllers of NewControllerManagedBy. Hark's metrics hark_… are added to controller-runtime's registry.
//
// Reads of the cache show the writes of the manager's client, and those of all clients that are made from the manager's
// GetConfig or GetHTTPClient. The cache learns of the writes of a client that is made from config itself only from the
// watch. Some responses lack the new state, such as those of an eviction or a scale. Only the reads in a Reconcile of
// NewControllerManagedBy wait for the events of these writes.
//
// Besides the errors of manager.New, it returns one for each option that cannot work with this cache: NewCache,
// Cache.NewInformer, Cache.DefaultWatchErrorHandler, Cache.HTTPClient, Client.HTTPClient and Client.Cache.Reader.
func NewManager(config *rest.Config, options manager.Options, observers ...observe.Observer) (manager.Manager, error) {
	if config == nil {
		return nil, errors.New("harkctrl: there is no configuration")
	}
	if err := checkOptions(&options); err != nil {
		return nil, err
	}
	// controller-runtime has a rate limiter for each kind. One for all kinds would make the start slower.
	unlimited := rest.CopyConfig(config)
	unlimited.QPS = -1
	client, err := kube.New(unlimited, kube.Options{})
	if err != nil {
		return nil, fmt.Errorf("harkctrl: %w", err)
	}
	collector, err := metrics.New(ctrlmetrics.Registry, metrics.Options{OmitStandard: true})
	if err != nil {
		return nil, fmt.Errorf("harkctrl: %w", err)
	}

	s := settings{client: client, logger: options.Logger, observers: observers, metrics: collector, electsLeader: options.LeaderElection}
	if s.logger.GetSink() == nil {
		s.logger = log.Log
	}
	if reads := options.Client.Cache; reads != nil {
		s.clientCache = *reads
	}
	options.NewCache = func(_ *rest.Config, o cache.Options) (cache.Cache, error) { return newSharedCache(s, o) }
	seen := rest.CopyConfig(config)
	seen.WrapTransport = client.Config().WrapTransport
	return manager.New(seen, options)
}

func checkOptions(o *manager.Options) error {
	var errs []error
	refuse := func(isSet bool, name, advice string) {
		if isSet {
			errs = append(errs, fmt.Errorf("harkctrl: Options.%s cannot be used with Hark's cache: %s", name, advice))
		}
	}
	refuse(o.NewCache != nil, "NewCache", "remove it, and set selectors in Options.Cache")
	refuse(o.Cache.NewInformer != nil, "Cache.NewInformer", "remove it, or use package harkcache instead")
	refuse(o.Cache.DefaultWatchErrorHandler != nil, "Cache.DefaultWatchErrorHandler", "remove it; the cache logs failed watches")
	refuse(o.Cache.HTTPClient != nil, "Cache.HTTPClient", "remove it, and wrap the transport with rest.Config.Wrap")
	refuse(o.Client.HTTPClient != nil, "Client.HTTPClient", "the cache would not see its writes; wrap the transport with rest.Config.Wrap")
	refuse(o.Client.Cache != nil && o.Client.Cache.Reader != nil, "Client.Cache.Reader", "remove it, so that the client reads from this cache")
	return errors.Join(errs...)
}
