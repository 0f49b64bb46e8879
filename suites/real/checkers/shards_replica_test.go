//go:build unix

package checkers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/workqueue"
)

// replicaVariable names an environment variable with replicaSettings in JSON.
// It makes the test program a replica.
const replicaVariable = "HARK_CHECKER_REPLICA"

type replicaSettings struct {
	Process    int
	Seed       uint64
	Kubeconfig string
	Journal    string
	FaultsEnd  time.Time
}

// replica is a process of TestShards. It has two controllers of ConfigMaps,
// with one Elector.
type replica struct {
	replicaSettings
	journal *os.File
	api     *api
	delays  *random // of reconciles
}

// exitLeaseLost is the exit code of a replica that has lost its last Lease.
const exitLeaseLost = 3

// replicaMain returns the exit code of a replica.
func replicaMain(settings string) int {
	go func() {
		// Stdin closes when the test ends, so no replica outlives it.
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(1)
	}()

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	err := new(replica).run(ctx, settings)
	slog.Info("The replica has ended", "error", err)
	switch {
	case ctx.Err() != nil:
		return 0
	case errors.Is(err, replicas.ErrLeaseLost):
		return exitLeaseLost
	}
	return 1
}

func (r *replica) run(ctx context.Context, settings string) error {
	if err := json.Unmarshal([]byte(settings), &r.replicaSettings); err != nil {
		return err
	}

	journal, err := os.OpenFile(r.Journal, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	r.journal = journal
	r.delays = r.random("reconciles")

	network := newNetwork(r.random("requests"), func(name string) {
		r.record(entry{Type: counted, Text: name})
	})
	faulty, cancel := context.WithDeadline(ctx, r.FaultsEnd)
	defer cancel()
	go network.disturbUntil(faulty, r.random("conditions"))

	client, err := r.connect(network)
	if err != nil {
		return err
	}
	r.api = newAPI(client.Config())

	elector, err := replicas.New(client, replicas.Options{
		Namespace:   leaseNamespace,
		Name:        "checker",
		Shards:      2 * replicaCount,
		ByNamespace: true,
		DivideCache: true,
	})
	if err != nil {
		return err
	}

	shared := hark.Options[corev1.ConfigMap]{
		Workers: 4,
		Queue: hark.QueueOptions{
			Backoff: workqueue.Backoff{Base: 50 * time.Millisecond, Max: 2 * time.Second},
		},
	}
	reading := shared
	reading.Name = "reading"
	reading.Watches = []hark.Watch{hark.Reads[corev1.Secret]()}
	reading.Reconcile = r.reconcile

	finalizing := shared
	finalizing.Name = "finalizing"
	finalizing.LabelSelector = selectedOnly
	finalizing.Finalizer = hark.Finalizer[corev1.ConfigMap]{
		Name:    finalizer,
		Cleanup: r.recordCall(cleanedUp),
	}
	finalizing.Reconcile = r.recordCall(finalizerSeen)

	manager := hark.NewManager(client, hark.ManagerOptions{
		Namespaces: informer.LabeledNamespaces(inScope),
		Replicas:   elector,
	})
	hark.New(manager, reading)
	hark.New(manager, finalizing)
	return manager.Run(ctx)
}

func (r *replica) random(purpose string) *random {
	return newRandom(r.Seed, fmt.Sprint(purpose, " of process ", r.Process))
}

func (r *replica) connect(n *network) (*kube.Client, error) {
	config, err := clientcmd.BuildConfigFromFlags("", r.Kubeconfig)
	if err != nil {
		return nil, err
	}
	config.QPS = -1
	config.Impersonate.UserName = replicaUser
	flaky.Install(config, flaky.Intercept(n.intercept))
	return kube.New(config, kube.Options{})
}

// record appends a line with one system call, so that the lines of several
// processes do not mix.
func (r *replica) record(e entry) {
	e.Process = r.Process
	e.Time = time.Now()
	if _, err := r.journal.Write(append(toJSON(e), '\n')); err != nil {
		panic(err)
	}
}

func (r *replica) recordCall(t entryType) hark.Reconcile[corev1.ConfigMap] {
	return func(
		_ context.Context, _ *hark.Cache, key hark.Key, object *corev1.ConfigMap,
	) (hark.Result, error) {
		r.record(entry{Type: t, Key: key, UID: object.UID})
		return hark.Result{}, nil
	}
}

// reconcile reads the permanent Secret. For the permanent ConfigMap it also
// makes sure that a child exists.
func (r *replica) reconcile(
	ctx context.Context, cache *hark.Cache, key hark.Key, object *corev1.ConfigMap,
) (hark.Result, error) {
	r.record(entry{Type: began, Key: key})
	defer r.record(entry{Type: ended, Key: key})

	if object == nil {
		if key.Name == permanent {
			r.record(entry{Type: falselyAbsent, Key: key, Text: "Reconcile has got nil"})
		}
		return hark.Result{}, nil
	}

	r.work(ctx)

	secret, err := r.readPermanentSecret(ctx, cache, key)
	if err != nil {
		return hark.Result{}, err
	}
	if key.Name == permanent {
		if err := r.ensureChild(ctx, cache, object); err != nil {
			return hark.Result{}, err
		}
	}

	r.record(entry{Type: saw, Key: key, Text: describeInputs(object, secret)})
	return hark.Result{}, nil
}

// work takes some time, so that shards move meanwhile. If it is interrupted, it
// goes on for longer than a hand-over takes, but for less than the 5 s that G15
// allows.
func (r *replica) work(ctx context.Context) {
	duration := pick(r.delays, 0, 0, 0, 10*time.Millisecond, 300*time.Millisecond, 3*time.Second)
	if sleep.For(ctx, duration) != nil {
		time.Sleep(3 * time.Second)
	}
}

// describeInputs returns a text for all that a reconcile uses.
func describeInputs(configMap, secret metav1.Object) string {
	return fmt.Sprintf("ConfigMap %s with %q, Secret with %q",
		configMap.GetUID(), configMap.GetAnnotations()[valueField], secret.GetAnnotations()[valueField])
}

func (r *replica) readPermanentSecret(
	ctx context.Context, cache *hark.Cache, key hark.Key,
) (*corev1.Secret, error) {
	all, err := hark.List[corev1.Secret](ctx, cache, hark.InNamespace(key.Namespace))
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		r.record(entry{Type: falselyAbsent, Key: key, Text: "the list of Secrets is empty"})
	}

	secret, err := hark.Get[corev1.Secret](ctx, cache,
		hark.Key{Namespace: key.Namespace, Name: permanent})
	if apierrors.IsNotFound(err) {
		r.record(entry{Type: falselyAbsent, Key: key, Text: "the Secret is not found"})
	}
	return secret, err
}

// ensureChild creates one Secret for each value of a ConfigMap. Its name is
// generated, so only the cache prevents a second one.
func (r *replica) ensureChild(
	ctx context.Context, cache *hark.Cache, parent *corev1.ConfigMap,
) error {
	value := parent.Annotations[valueField]
	labels := map[string]string{valueField: value}
	children, err := hark.List[corev1.Secret](ctx, cache,
		hark.InNamespace(parent.Namespace), hark.MatchingLabels(labels))
	if err != nil || len(children) > 0 {
		return err
	}

	child := &corev1.Secret{GenerateName: "child-", Labels: labels}
	_, err = r.api.typed.CoreV1().Secrets(parent.Namespace).Create(ctx, child, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	r.record(entry{Type: createdChild, Key: keyOf(parent), Text: value})
	return nil
}
