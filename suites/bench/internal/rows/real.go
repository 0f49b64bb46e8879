package rows

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	extensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	runtimeclient "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/suites/bench/internal/apiserver"
	"github.com/gocampus/hark/suites/bench/internal/client"
	"github.com/gocampus/hark/suites/bench/internal/input"
	"github.com/gocampus/hark/suites/real/cluster"
	"github.com/gocampus/hark/watch"
)

// This file measures groups on a real kube-apiserver. The benchmark's process
// creates the objects and later updates them, while the sides, which are the
// compared programs, watch them from processes of their own.

// writers is the number of concurrent requests to the real API server.
const writers = 16

// StartRealCluster starts kube-apiserver and etcd, which it builds the first
// time. It returns a kubeconfig with all permissions, and a function that stops
// the servers.
func StartRealCluster(
	ctx context.Context, log io.Writer,
) (kubeconfig []byte, stop func(), err error) {
	fmt.Fprintln(log, "# starting a control plane")
	c, err := cluster.New(ctx, cluster.Options{
		// These plugins would reject the pods, whose service accounts and priority
		// classes do not exist.
		APIServerArgs: []string{"--disable-admission-plugins=ServiceAccount,Priority"},
		Build:         cluster.BuildOptions{Progress: log},
	})
	if err != nil {
		return nil, nil, err
	}

	kubeconfig, err = c.Kubeconfig("bench", "system:masters")
	if err != nil {
		c.Close()
		return nil, nil, err
	}
	return kubeconfig, func() { c.Close() }, nil
}

// measureCluster starts a new cluster, creates the objects of the job in it,
// and then runs all sides together, once for each round.
func (r *Runner) measureCluster(
	ctx context.Context, sides []string, job client.Job,
) (samples, error) {
	return r.measureInCluster(ctx, sides, job, r.runRoundsTogether)
}

// measureClusterInTurn is like measureCluster, but runs one side at a time. The job must
// not change any objects.
func (r *Runner) measureClusterInTurn(
	ctx context.Context, sides []string, job client.Job,
) (samples, error) {
	inTurn := func(
		ctx context.Context, sides []string, job client.Job, _ func(apiserver.Step) error,
	) (samples, error) {
		return r.runAlternatingRounds(ctx, sides, job)
	}
	return r.measureInCluster(ctx, sides, job, inTurn)
}

// roundsFunc runs the rounds of a job. play makes the changes of one step.
type roundsFunc func(
	ctx context.Context, sides []string, job client.Job, play func(apiserver.Step) error,
) (samples, error)

func (r *Runner) measureInCluster(
	ctx context.Context, sides []string, job client.Job, runRounds roundsFunc,
) (samples, error) {
	// A group that hangs must end, so that the other groups are still measured.
	ctx, cancel := context.WithTimeout(ctx, 30*time.Minute)
	defer cancel()

	kubeconfig, stop, err := r.StartCluster(ctx, r.Log)
	if err != nil {
		return nil, err
	}
	defer stop()

	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return nil, err
	}
	config.QPS = -1 // no rate limit
	config.WarningHandler = rest.NoWarnings{}
	api, err := runtimeclient.New(config, runtimeclient.Options{})
	if err != nil {
		return nil, err
	}

	// Among the benchmark's kinds, only custom resources lack protobuf.
	if kind := job.Set.Kind; !kind.Protobuf {
		if _, err := envtest.InstallCRDs(config, envtest.CRDInstallOptions{
			CRDs: []*extensionsv1.CustomResourceDefinition{definitionOf(kind)},
		}); err != nil {
			return nil, err
		}
	}

	objects := slices.Collect(must.Get(job.Set.Objects()))
	if err := forEachParallel(ctx, len(objects), func(n int) error {
		return create(ctx, api, objects[n])
	}); err != nil {
		return nil, err
	}
	fmt.Fprintf(r.Log, "# created %d %s\n", len(objects), job.Set.Kind.GVR.Resource)

	// updateObjects changes the last object after all others, so a side knows that
	// the updates are over when it has handled that one.
	job.Kubeconfig = kubeconfig
	job.Last = watch.Key(runtimeclient.ObjectKeyFromObject(objects[len(objects)-1]))

	steps := 0
	return runRounds(ctx, sides, job, func(step apiserver.Step) error {
		steps++
		return updateObjects(ctx, api, objects, step.Count, steps)
	})
}

// updateObjects changes the status of count different objects. The last element
// of objects is always among them, and changes after all others. seed makes the
// changes differ from those of earlier calls.
func updateObjects(
	ctx context.Context, api runtimeclient.Client, objects []runtimeclient.Object, count, seed int,
) error {
	update := func(n int) error {
		input.Change(objects[n], seed*len(objects)+n)
		if pod, ok := objects[n].(*corev1.Pod); ok {
			return api.Status().Update(ctx, pod, kubelet)
		}
		return api.Update(ctx, objects[n]) // the CRD has no status subresource
	}

	chosen := input.Scatter(count, len(objects), seed)
	err := forEachParallel(ctx, count-1, func(i int) error { return update(chosen[i]) })
	return errors.Join(err, update(chosen[count-1]))
}

// kubelet is the field manager of a pod's status, as in a real cluster.
const kubelet = runtimeclient.FieldOwner("kubelet")

// create creates an object, and its namespace if that is missing. It drops the
// generated managedFields, because the server records its own. It overwrites o
// with the server's response, so that o has the resourceVersion for a later
// update.
func create(ctx context.Context, api runtimeclient.Client, o runtimeclient.Object) error {
	generated := o.DeepCopyObject()
	o.SetManagedFields(nil)
	err := api.Create(ctx, o)
	if apierrors.IsNotFound(err) {
		namespace := &corev1.Namespace{Name: o.GetNamespace()}
		err = errors.Join(
			runtimeclient.IgnoreAlreadyExists(api.Create(ctx, namespace)),
			api.Create(ctx, o))
	}

	// The server discards the status of a new pod, so setting it takes a second
	// write. The status comes from the copy, because the response has
	// overwritten o.
	if pod, ok := o.(*corev1.Pod); ok && err == nil {
		pod.Status = generated.(*corev1.Pod).Status
		return api.Status().Update(ctx, pod, kubelet)
	}
	return err
}

// definitionOf returns a CRD for k that accepts any fields.
func definitionOf(k kube.Kind) *extensionsv1.CustomResourceDefinition {
	anything := &extensionsv1.CustomResourceValidation{
		OpenAPIV3Schema: &extensionsv1.JSONSchemaProps{
			Type:                   "object",
			XPreserveUnknownFields: new(true),
		},
	}

	return &extensionsv1.CustomResourceDefinition{
		Name: k.GVR.GroupResource().String(),
		Spec: extensionsv1.CustomResourceDefinitionSpec{
			Group: k.GVK.Group,
			Scope: extensionsv1.NamespaceScoped,
			Names: extensionsv1.CustomResourceDefinitionNames{
				Kind:   k.GVK.Kind,
				Plural: k.GVR.Resource,
			},
			Versions: []extensionsv1.CustomResourceDefinitionVersion{
				{Name: k.GVK.Version, Served: true, Storage: true, Schema: anything},
			},
		},
	}
}

// forEachParallel calls do for the numbers below n, from as many goroutines as
// writers says. It stops when a call fails or ctx ends, and returns the first
// error.
func forEachParallel(ctx context.Context, n int, do func(int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	var working sync.WaitGroup
	for first := range writers {
		working.Go(func() {
			for i := first; i < n && ctx.Err() == nil; i += writers {
				if err := do(i); err != nil {
					cancel(err)
				}
			}
		})
	}
	working.Wait()
	return context.Cause(ctx)
}
