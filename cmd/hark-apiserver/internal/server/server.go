// Package server runs kube-apiserver as a library, over an etcd in memory. Handlers, defaults,
// validation, admission and authorization are Kubernetes' own code. The package only leaves out
// what makes the real program slow to start; docs/decisions/0021 lists that.
//
// Kubernetes keeps feature gates and metrics in global variables, so a process runs one server.
package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime/debug"
	"sync"
	"time"

	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apimachinery/pkg/util/wait"
	genericapiserver "k8s.io/apiserver/pkg/server"
	"k8s.io/apiserver/pkg/server/egressselector"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/restmapper"
	logsapi "k8s.io/component-base/logs/api/v1"
	"k8s.io/kubernetes/cmd/kube-apiserver/app"
	"k8s.io/kubernetes/cmd/kube-apiserver/app/options"

	"github.com/gocampus/hark/cmd/hark-apiserver/internal/etcd"
	"github.com/gocampus/hark/internal/key"
)

// Options configures a Server.
type Options struct {
	// Flags are those of kube-apiserver. docs/envtest.md names those without effect.
	Flags []string
	// Listener replaces --bind-address and --secure-port. It may be nil.
	Listener net.Listener
	// Log lets the flags configure klog.
	Log bool
	// NoKubelets fails the requests that need a node, such as for logs, without dialing its address.
	NoKubelets bool
}

var errNoKubelet = errors.New("hark-apiserver runs no containers")

// defaultFlags come before those of the user. They turn off what only a group of servers needs,
// and the largest histograms.
var defaultFlags = []string{
	"--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
	"--disabled-metrics=etcd_request_duration_seconds,apiserver_request_body_size_bytes,apiserver_request_duration_seconds," +
		"apiserver_request_sli_duration_seconds,apiserver_watch_list_duration_seconds,apiserver_watch_events_sizes",
}

// Server is a running API server. Its methods are safe for concurrent use.
type Server struct {
	storage *storage
	client  kubernetes.Interface
	dynamic dynamic.Interface
	mapper  *restmapper.DeferredDiscoveryRESTMapper
	generic *genericapiserver.GenericAPIServer
	ended   chan error
	loaded  sync.Map // the keys in etcd that Load has written
}

// Start starts a server, and returns when it is ready. The server runs until the process ends,
// because it has nothing to save. Start fails if a flag is invalid, the port is taken or ctx ends.
func Start(ctx context.Context, o Options) (*Server, error) {
	rest.SetDefaultWarningHandler(rest.NoWarnings{})
	defer releaseMemory()
	background := context.WithoutCancel(ctx)
	s := &Server{ended: make(chan error, 2)}
	memoryEtcd := etcd.New()
	go func() { s.ended <- memoryEtcd.Run(background) }()
	var err error
	s.storage, err = newStorage(memoryEtcd)
	if err != nil {
		return nil, err
	}
	if err := s.assemble(background, o); err != nil {
		return nil, err
	}
	go func() { s.ended <- s.generic.PrepareRun().RunWithContext(background) }()
	return s, s.waitReady(ctx)
}

// releaseMemory returns the garbage of the start. From then on the heap grows by half between two
// collections, unless GOGC is set.
func releaseMemory() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(50)
	}
	go debug.FreeOSMemory()
}

// assemble builds the chain of kube-apiserver: aggregator, built-in kinds, custom resources.
func (s *Server) assemble(ctx context.Context, o Options) error {
	completed, err := s.parseFlags(ctx, o)
	if err != nil {
		return err
	}
	config, err := newConfig(ctx, completed, s.storage)
	if err != nil {
		return err
	}
	completedConfig, err := config.Complete()
	if err != nil {
		return err
	}
	chain, err := app.CreateServerChain(completedConfig)
	if err != nil {
		return err
	}
	s.generic = chain.GenericAPIServer
	loopback := s.Config()
	s.client = kubernetes.NewForConfigOrDie(loopback)
	s.dynamic = dynamic.NewForConfigOrDie(loopback)
	s.mapper = restmapper.NewDeferredDiscoveryRESTMapper(memory.NewMemCacheClient(s.client.Discovery()))
	installOpenAPI(s, config.KubeAPIs.ControlPlane.Generic)
	return s.storage.putSystemObjects(completed)
}

// parseFlags returns the options that the flags describe.
func (s *Server) parseFlags(ctx context.Context, o Options) (none options.CompletedOptions, err error) {
	parsed, flags := options.NewServerRunOptions(), pflag.NewFlagSet("kube-apiserver", pflag.ContinueOnError)
	for _, set := range parsed.Flags().FlagSets {
		flags.AddFlagSet(set)
	}
	if err := flags.Parse(append(defaultFlags, o.Flags...)); err != nil {
		return none, err
	}
	if !flags.Changed("enable-priority-and-fairness") { // without it, the limits would reject requests instead of queueing them
		parsed.Features.EnablePriorityAndFairness = false
		parsed.GenericServerRunOptions.MaxRequestsInFlight = 0
		parsed.GenericServerRunOptions.MaxMutatingRequestsInFlight = 0
	}
	if flags.NArg() > 0 {
		return none, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	if err := parsed.GenericServerRunOptions.ComponentGlobalsRegistry.Set(); err != nil {
		return none, err
	}
	if o.Log {
		if err := logsapi.ValidateAndApply(parsed.Logs, utilfeature.DefaultFeatureGate); err != nil {
			return none, err
		}
	}
	if o.NoKubelets {
		parsed.KubeletConfig.Lookup = func(egressselector.NetworkContext) (utilnet.DialFunc, error) {
			return func(context.Context, string, string) (net.Conn, error) { return nil, errNoKubelet }, nil
		}
	}
	parsed.SecureServing.Listener = o.Listener
	s.storage.configure(parsed.Etcd)
	completed, err := parsed.Complete(ctx)
	if err != nil {
		return none, err
	}
	return completed, errors.Join(completed.Validate()...)
}

// waitReady waits for the service "kubernetes", which the server creates when it is ready.
func (s *Server) waitReady(ctx context.Context) error {
	service := s.storage.keyOf(corev1.Resource("services"), key.Key{Namespace: "default", Name: "kubernetes"})
	return wait.PollUntilContextCancel(ctx, 10*time.Millisecond, false, func(context.Context) (bool, error) {
		select {
		case err := <-s.ended:
			return false, err
		default:
			return s.storage.etcd.Get(service) != nil, nil
		}
	})
}

// Config returns a new configuration for a client with all rights.
func (s *Server) Config() *rest.Config { return rest.CopyConfig(s.generic.LoopbackClientConfig) }

// Wait blocks until ctx ends, and returns nil. It returns an error if the server fails before.
func (s *Server) Wait(ctx context.Context) error {
	select {
	case err := <-s.ended:
		return err
	case <-ctx.Done():
		return nil
	}
}
