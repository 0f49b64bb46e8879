package planted

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/randtest"
)

// A bug is one of Sieve's, with a controller that has its cause.
type bug struct {
	name, link string
	cause      string
	run        framework
	reconcile  reconciler
	watched    []harktest.Object // besides StatefulSets
	others     func(context.Context, *harktest.Server)
	steps      []harktest.Step
	// symptom is a regular expression that an alarm must match. It is "" for the
	// three bugs that get no alarm. Two of them only change the number of unused
	// claims, which any StatefulSet leaves behind when it shrinks. The third ends
	// with the size that the user has asked for.
	symptom string
}

var (
	secrets = []harktest.Object{&corev1.Secret{}}
	pods    = []harktest.Object{&corev1.Pod{}}
	claims  = []harktest.Object{&corev1.PersistentVolumeClaim{}}
)

// bugs are the intermediate-state and unobserved-state bugs of Sieve's
// docs/bugs.md. The steps follow Sieve's workloads or the bug reports, with
// fewer replicas.
//
// Most causes are from the GitHub issues. Those of the Jira tickets,
// casskop-342, rabbitmq-782 and yugabyte-39 are inferred from Sieve's test plans
// and recorded symptoms. The operator's source confirms them, except for the
// three of mongodb, rabbitmq-782 and xtradb-918, where it was not read.
// Percona's two operators have three bugs in common, so they share reconcilers
// here. The fixes are our own.
var bugs = []bug{
	{
		name: "cass-1023", link: "https://k8ssandra.atlassian.net/browse/K8SSAND-1023",
		cause: "The keystore is created only together with the Secret of the CA.",
		run:   onClientGo, reconcile: (*operator).reconcileKeystore, watched: secrets,
		steps:   []harktest.Step{create(ClusterSpec{Size: 1}), remove(), create(ClusterSpec{Size: 1})},
		symptom: `^missing secrets/default/db-keystore`,
	},
	{
		name: "cass-1362", link: "https://k8ssandra.atlassian.net/browse/K8SSAND-1362",
		cause: "The start of a node is written to the status only after the pod is labeled " +
			"as starting, which is never repeated.",
		run: onHark, reconcile: (*operator).reconcileNodeStart, watched: pods,
		steps:   []harktest.Step{create(ClusterSpec{Size: 1})},
		symptom: `lastNodeStarted: nothing`,
	},
	{
		name: "casskop-370", link: "https://github.com/Orange-OpenSource/casskop/issues/370",
		cause: "The StatefulSet shrinks before the next phase is stored, " +
			"and the earlier phase fails without the pod.",
		run: onHark, reconcile: (*operator).reconcileDecommission, watched: pods,
		steps:   []harktest.Step{create(ClusterSpec{Size: 2}), scale(1)},
		symptom: `"Ongoing" instead of nothing`,
	},
	{
		name: "mongodb-578", link: "https://jira.percona.com/browse/K8SPSMDB-578",
		cause: "Two TLS Secrets are created only if the first is missing.",
		run:   onHark, reconcile: (*operator).reconcileTLSSecrets, watched: secrets,
		steps:   []harktest.Step{create(ClusterSpec{Size: 1, Proxy: true}), setProxy(false), setProxy(true)},
		symptom: `^missing .*db-ssl-internal`,
	},
	{
		name: "mongodb-579", link: "https://jira.percona.com/browse/K8SPSMDB-579",
		cause: "Two Certificates are created only if the Secret of the first is missing.",
		run:   onHark, reconcile: (*operator).reconcileCertificates, watched: secrets,
		others:  runCertManager,
		steps:   []harktest.Step{create(ClusterSpec{Size: 1})},
		symptom: `^missing .*db-ssl-internal`,
	},
	{
		name: "nifikop-49", link: "https://github.com/konpyutaika/nifikop/issues/49",
		cause: "That the pod needs a restart is stored only after the configuration, " +
			"which then shows no change.",
		run: onHark, reconcile: (*operator).reconcileConfig, watched: slices.Concat(secrets, pods),
		steps: []harktest.Step{
			create(ClusterSpec{Size: 1, Config: "a"}),
			change("configure", func(s *ClusterSpec) { s.Config = "b" }),
		},
		symptom: `^kept pods/default/db-0`,
	},
	{
		name: "nifikop-79", link: "https://github.com/konpyutaika/nifikop/issues/79",
		cause: "The state of a node is stored only after its pod is created, " +
			"and a node without a state is never removed.",
		run: onClientGo, reconcile: (*operator).reconcileNodes, watched: pods,
		steps:   []harktest.Step{create(ClusterSpec{Size: 2}), scale(1)},
		symptom: `(?s)^surplus .*pods/default/db-1`,
	},
	{
		name: "rabbitmq-782", link: "https://github.com/rabbitmq/cluster-operator/issues/782",
		cause: "Claims are expanded only after the deletion of the StatefulSet, " +
			"which alone shows that they are too small.",
		run: onClientGo, reconcile: (*operator).reconcileStorage, watched: claims,
		steps: []harktest.Step{
			create(ClusterSpec{Size: 1, StorageGi: 10}),
			change("resize", func(s *ClusterSpec) { s.StorageGi = 15 }),
		},
		symptom: `data-db-0 .*"10Gi" instead of "15Gi"`,
	},
	{
		name: "xtradb-896", link: "https://jira.percona.com/browse/K8SPXC-896",
		cause: "Two TLS Secrets are created only if the first is missing.",
		run:   onClientGo, reconcile: (*operator).reconcileTLSSecrets, watched: secrets,
		steps:   []harktest.Step{create(ClusterSpec{Size: 1, Proxy: true}), setProxy(false), setProxy(true)},
		symptom: `^missing .*db-ssl-internal`,
	},
	{
		name: "xtradb-897", link: "https://jira.percona.com/browse/K8SPXC-897",
		cause: "Two Certificates are created only if the Secret of the first is missing.",
		run:   onClientGo, reconcile: (*operator).reconcileCertificates, watched: secrets,
		others:  runCertManager,
		steps:   []harktest.Step{create(ClusterSpec{Size: 1})},
		symptom: `^missing .*db-ssl-internal`,
	},
	{
		name: "xtradb-979", link: "https://jira.percona.com/browse/K8SPXC-979",
		cause: "The finalizer deletes the claims after the StatefulSet, and does nothing if that is gone.",
		run:   onHark, reconcile: (*operator).reconcileCleanup,
		steps:   []harktest.Step{create(ClusterSpec{Size: 1}, claimFinalizer), remove()},
		symptom: `(?s)^surplus .*data-db-0`,
	},
	{
		name: "cassandra-398", link: "https://github.com/instaclustr/cassandra-operator/issues/398",
		cause: "A claim is deleted only while its pod is seen with a deletionTimestamp.",
		run:   onClientGo, reconcile: (*operator).reconcileClaimsOfDeletedPods, watched: pods,
		steps:   []harktest.Step{create(ClusterSpec{Size: 2}), scale(1)},
		symptom: `(?s)^surplus .*data-db-1`,
	},
	{
		name: "casskop-342", link: "https://github.com/Orange-OpenSource/casskop/issues/342",
		cause: "The size 0 is refused by restoring the last size that the operator has seen.",
		run:   onClientGo, reconcile: (*operator).reconcileMinimumSize,
		steps:   []harktest.Step{create(ClusterSpec{Size: 2}), scale(1), scale(0)},
		symptom: `spec.size: 2 instead of 1`,
	},
	{
		name: "mongodb-585", link: "https://jira.percona.com/browse/K8SPSMDB-585",
		cause: "The claim of the member that replaces a disabled arbiter stays, " +
			"so it exists only if that state was seen.",
		run: onHark, reconcile: (*operator).reconcileMembers,
		steps: []harktest.Step{
			create(ClusterSpec{Size: 2, Arbiter: true}),
			setArbiter(false),
			setArbiter(true),
		},
	},
	{
		name: "rabbitmq-758", link: "https://github.com/rabbitmq/cluster-operator/issues/758",
		cause: "A scale-down is refused by a comparison with the StatefulSet, " +
			"which has only the sizes that were seen.",
		run: onHark, reconcile: (*operator).reconcileGrowth,
		steps: []harktest.Step{create(ClusterSpec{Size: 1}), scale(3), scale(2)},
	},
	{
		name: "xtradb-918", link: "https://jira.percona.com/browse/K8SPXC-918",
		cause: "Claims stay after a scale-down, so they exist only if the greater size was seen.",
		run:   onClientGo, reconcile: (*operator).reconcileMembers,
		steps: []harktest.Step{create(ClusterSpec{Size: 1}), scale(2), scale(1)},
	},
	{
		name: "yugabyte-39", link: "https://github.com/yugabyte/yugabyte-operator/issues/39",
		cause: "A size below the replication factor is ignored, " +
			"which leaves the last valid size that was seen.",
		run: onClientGo, reconcile: (*operator).reconcileReplicationFactor,
		steps: []harktest.Step{
			create(ClusterSpec{Size: 1, ReplicationFactor: 1}),
			change("replicate twice", func(s *ClusterSpec) {
				*s = ClusterSpec{Size: 2, ReplicationFactor: 2}
			}),
			scale(1),
		},
		symptom: `spec.replicas: 1 instead of 2`,
	},
	{
		name: "zookeeper-453", link: "https://github.com/pravega/zookeeper-operator/issues/453",
		cause: "Scaling needs a metadata node, " +
			"which is created only when the first size has been seen ready.",
		run: onHark, reconcile: (*operator).reconcileMetadata,
		steps:   []harktest.Step{create(ClusterSpec{Size: 2}), scale(1)},
		symptom: `spec.replicas: 2 instead of 1`,
	},
}

func TestCheck_findsTheBugsAndPassesTheirFixes(t *testing.T) {
	for _, b := range bugs[:randtest.Scaled(len(bugs))] {
		t.Run(b.name+"/buggy", func(t *testing.T) {
			scenario := b.scenario(false)
			if b.symptom == "" {
				harktest.Check(t, scenario)
				return
			}

			scenario.Accept = []string{"*"}
			symptom := regexp.MustCompile(b.symptom)
			alarms := harktest.Check(t, scenario).Alarms
			if !slices.ContainsFunc(alarms, func(a harktest.Alarm) bool {
				return symptom.MatchString(a.Text)
			}) {
				t.Errorf("no alarm matches %q\n%s\n%s", b.symptom, b.cause, b.link)
			}
		})

		t.Run(b.name+"/fixed", func(t *testing.T) {
			harktest.Check(t, b.scenario(true))
		})
	}
}

func (b bug) scenario(fixed bool) harktest.Scenario {
	var state outside
	return harktest.Scenario{
		Setup: func(s *harktest.Server) error {
			state.size.Store(0)
			if err := s.Register(harktest.Kind{
				GroupVersionKind: kindOf(&Cluster{}), Object: &Cluster{},
			}); err != nil {
				return err
			}
			return s.Register(harktest.Kind{
				GroupVersionKind: kindOf(&Certificate{}), Object: &Certificate{}, NoStatus: true,
			})
		},
		Controller: func(ctx context.Context, config *rest.Config) error {
			watched := append([]harktest.Object{&appsv1.StatefulSet{}}, b.watched...)
			return b.run(ctx, config, &operator{fixed: fixed, outside: &state},
				watched, b.reconcileUnlessDeleted)
		},
		Steps:   b.steps,
		Others:  b.others,
		Outside: func() any { return state.size.Load() },
	}
}

// reconcileUnlessDeleted leaves a deleted Cluster to the garbage collector,
// unless it has the operator's finalizer.
func (b bug) reconcileUnlessDeleted(o *operator, ctx context.Context, c *Cluster) error {
	if c.DeletionTimestamp != nil && !slices.Contains(c.Finalizers, claimFinalizer) {
		return nil
	}
	return b.reconcile(o, ctx, c)
}

// runCertManager gives each Certificate its Secret within a second.
func runCertManager(ctx context.Context, s *harktest.Server) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}

		certificates, _ := harktest.List[*Certificate](s, namespace)
		for _, certificate := range certificates {
			if secret := (&corev1.Secret{ObjectMeta: named(certificate.Name)}); s.Get(ctx, secret) != nil {
				_ = s.Create(ctx, secret) // the next round tries again
			}
		}
	}
}

func create(spec ClusterSpec, finalizers ...string) harktest.Step {
	c := &Cluster{ObjectMeta: named(clusterName), Spec: spec}
	c.Finalizers = finalizers
	return harktest.CreateStep(c)
}

func remove() harktest.Step { return harktest.DeleteStep(&Cluster{ObjectMeta: named(clusterName)}) }

func change(name string, edit func(*ClusterSpec)) harktest.Step {
	return harktest.ChangeStep(name, &Cluster{ObjectMeta: named(clusterName)},
		func(c *Cluster) { edit(&c.Spec) })
}

func scale(size int32) harktest.Step {
	return change(fmt.Sprint("scale to ", size), func(s *ClusterSpec) { s.Size = size })
}

func setProxy(on bool) harktest.Step {
	return change(fmt.Sprint("set proxy to ", on), func(s *ClusterSpec) { s.Proxy = on })
}

func setArbiter(on bool) harktest.Step {
	return change(fmt.Sprint("set arbiter to ", on), func(s *ClusterSpec) { s.Arbiter = on })
}
