package growth

import (
	"context"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/suites/bench/internal/apiserver"
	"github.com/gocampus/hark/suites/bench/internal/input"
	"github.com/gocampus/hark/suites/bench/internal/process"
	"github.com/gocampus/hark/suites/bench/internal/watches"
)

// The sizes of BenchmarkHandlers.
const (
	handlers       = 50
	handledPods    = 5000
	handledUpdates = 2000 // in each step
)

// BenchmarkHandlers reports the CPU time of a program with 50 handlers for pods,
// as a multiple of that on client-go.
func BenchmarkHandlers(b *testing.B) {
	step := apiserver.Step{Count: handledUpdates}
	server := serve(b, apiserver.Script{
		Set:   input.Set{Kind: input.Pods, Count: handledPods, Nodes: handledPods / 40},
		Steps: []apiserver.Step{step, step},
	})

	programs := map[string]handlerProgram{
		"client-go": handleOnClientGo,
		"clientgo":  handleOnDropIn,
		"informer":  handleOnInformer,
	}
	spent := map[string]map[string]time.Duration{}
	for name := range programs {
		spent[name] = map[string]time.Duration{}
	}
	for b.Loop() {
		for name, program := range programs {
			timeHandlers(server, program, spent[name])
		}
	}

	for _, name := range []string{"clientgo", "informer"} {
		for phase, cpu := range spent[name] {
			b.ReportMetric(float64(cpu)/float64(spent["client-go"][phase]), name+"-"+phase)
		}
	}
}

// handlerProgram adds the handlers, which count their calls, and returns the
// function that runs them.
type handlerProgram func(config *rest.Config, calls *counter) (run func(context.Context) error)

// timeHandlers runs a program, and adds the CPU time of each phase to spent.
func timeHandlers(server apiserver.Endpoint, program handlerProgram, spent map[string]time.Duration) {
	config := must.Get(clientcmd.RESTConfigFromKubeConfig(server.Kubeconfig))
	var control watches.Control
	control.AddTo(config)

	var calls counter
	measure := func(phase string, events int, begin func()) {
		began := process.CPUTime()
		begin()
		calls.take(handlers * events)
		process.WaitUntilIdle()
		spent[phase] += process.CPUTime() - began
	}

	var stop func()
	process.LiveHeap() // collects the garbage of the previous program
	measure("start", handledPods, func() { stop = start(program(config, &calls)) })
	measure("update", handledUpdates, func() { control.Play(500) })
	measure("burst", handledUpdates, func() { control.Play(100_000) })
	stop()
}

func handleOnClientGo(config *rest.Config, calls *counter) func(context.Context) error {
	api := kubernetes.NewForConfigOrDie(config)
	return handleOnFactory(informers.NewSharedInformerFactory(api, 0), calls)
}

func handleOnDropIn(config *rest.Config, calls *counter) func(context.Context) error {
	api := kubernetes.NewForConfigOrDie(config)
	factory := informers.NewSharedInformerFactory(api, 0)
	clientgo.Use(factory.Core().V1().Pods(), api.CoreV1().Pods)
	return handleOnFactory(factory, calls)
}

func handleOnFactory(factory informers.SharedInformerFactory, calls *counter) func(context.Context) error {
	pods := factory.Core().V1().Pods().Informer()
	for range handlers {
		must.Get(pods.AddEventHandler(cache.ResourceEventHandlerFuncs{
			AddFunc:    func(any) { calls.Add(1) },
			UpdateFunc: func(_, _ any) { calls.Add(1) },
		}))
	}
	return func(ctx context.Context) error {
		pods.RunWithContext(ctx)
		return nil
	}
}

func handleOnInformer(config *rest.Config, calls *counter) func(context.Context) error {
	factory := informer.NewFactory(must.Get(kube.New(config, kube.Options{})), informer.Options{})
	for range handlers {
		pods := must.Get(informer.For[corev1.Pod](context.Background(), factory))
		must.Get(pods.AddHandler(informer.Handler[corev1.Pod]{
			OnAdd:    func(*corev1.Pod) { calls.Add(1) },
			OnUpdate: func(_, _ *corev1.Pod) { calls.Add(1) },
		}))
	}
	return factory.Run
}
