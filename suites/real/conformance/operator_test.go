//go:build linux

package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark/internal/testing/rig"
)

// siteOperator runs examples/operator with only the permissions of its roles.
type siteOperator struct {
	jobs
	program, account, zone string
}

func installOperator(t *testing.T) siteOperator {
	dir := t.TempDir()
	o := siteOperator{
		jobs:    startJobs(t),
		program: filepath.Join(dir, "operator"),
		account: filepath.Join(dir, "account"),
		zone:    t.TempDir(),
	}
	o.output("", "go", "build", "-o", o.program, "./operator")
	o.kubectl("apply -f operator/config")
	o.kubectl("wait --for condition=Established crd/sites.example.com")

	credentials, err := o.cluster.Kubeconfig("system:serviceaccount:site-operator:site-operator")
	rig.Must(t, err)
	rig.Must(t, os.WriteFile(o.account, credentials, 0o600))
	return o
}

// start starts a replica. Its end fails the test if a request was forbidden.
func (o siteOperator) start() *jobPod {
	p := &jobPod{dash: o.freeAddress(), log: filepath.Join(o.TempDir(), "log")}
	log, err := os.Create(p.log)
	rig.Must(o.T, err)
	defer log.Close()

	run := exec.Command(o.program, "-zone", o.zone, "-listen", "127.0.0.1:0", "-admin", p.dash)
	run.Env = append(os.Environ(), "KUBECONFIG="+o.account)
	run.Stderr = log
	rig.Must(o.T, run.Start())

	var once sync.Once
	p.end = func(signal syscall.Signal) {
		once.Do(func() {
			_ = run.Process.Signal(signal)
			err := run.Wait()
			hasFailed := err != nil && signal != syscall.SIGKILL
			if hasFailed || o.Failed() || strings.Contains(o.logs(p), "forbidden: User") {
				o.Errorf("the operator ended with %v:\n%s", err, o.logs(p))
			}
		})
	}
	o.Cleanup(func() { p.end(syscall.SIGTERM) })
	return p
}

func TestOperator_worksWithOnlyItsRoles(t *testing.T) {
	o := installOperator(t)
	o.kubectl("apply -n shop -f operator/site.yaml")
	o.kubectl("apply -n blog -f operator/site.yaml")
	first := o.start()
	o.await("conditions and Events", func() bool {
		return strings.Count(o.kubectl("get sites,events -A"), "Progressing") >= 4
	})
	o.kubectl("get -n shop deployment/web service/web pdb/web")

	o.kubectl(`patch -n shop site/web --type merge -p {"spec":{"replicas":1}}`)
	o.await("the removal of the budget", func() bool { return o.kubectl("get -n shop pdb -o name") == "" })
	first.end(syscall.SIGTERM)

	o.kubectl("delete -n shop site/web --wait=false")
	second := o.start()
	o.await("the deletion", func() bool { return o.kubectl("get -n shop sites -o name") == "" })
	second.end(syscall.SIGTERM)
	if records, err := os.ReadDir(o.zone); len(records) != 1 || records[0].Name() != "web.blog" {
		t.Errorf("records = %v, %v; want only web.blog", records, err)
	}

	docs, err := os.ReadFile("../../../docs/guide/finalizers.md")
	rig.Must(t, err)
	o.output("", "sh", "-c", string(regexp.MustCompile("(?s)```sh\n(.*?)```").FindSubmatch(docs)[1]))
	if left := o.kubectl("get -n blog site/web -o jsonpath={.metadata.finalizers}"); left != "" {
		t.Errorf("the command for uninstalling has left %s", left)
	}
}

const settledSites = 200

func TestOperator_writesOnlyWhatDiffers(t *testing.T) {
	o := installOperator(t)
	first := o.start()
	o.createSettledSites()
	first.end(syscall.SIGTERM)
	settled := o.writes()
	t.Logf("%d Sites were settled by %d writes", settledSites, settled)
	if settled < 4*settledSites {
		t.Fatal("the server's metrics do not show the writes")
	}

	var leader, standby *jobPod
	o.reconcileAll(func() { leader = o.start() })
	if extra := o.writes() - settled; extra != 0 {
		t.Fatalf("a restart has sent %d writes", extra)
	}

	standby = o.start()
	o.awaitLog([]*jobPod{standby}, "standing by")
	o.reconcileAll(func() { leader.end(syscall.SIGKILL) })
	if extra := o.writes() - settled; extra != 0 {
		t.Fatalf("a failover has sent %d writes", extra)
	}

	// Each drift has a Site of its own, once while the operator runs, and once while
	// it is down.
	o.causeDrifts(0)()
	standby.end(syscall.SIGTERM)
	awaitRepairs := o.causeDrifts(len(drifts))
	last := o.start()
	awaitRepairs()

	// After the repairs, with the traces that the drifts have left in managedFields,
	// there is again nothing to write.
	o.rollOut()
	last.end(syscall.SIGTERM)
	repaired := o.writes()
	o.reconcileAll(func() { o.start() })
	if extra := o.writes() - repaired; extra != 0 {
		t.Fatalf("a restart after the repairs has sent %d writes", extra)
	}
}

// createSettledSites creates the Sites, and waits until all are available.
func (o siteOperator) createSettledSites() {
	manifests := "{apiVersion: v1, kind: Secret, metadata: {name: web}}"
	for i := range settledSites {
		manifests += fmt.Sprintf("\n---\n{apiVersion: example.com/v1, kind: Site, "+
			"metadata: {name: site-%d}, spec: {image: nginx, secret: web}}", i)
	}
	o.output("---\n"+manifests, "kubectl", "create", "-n", "shop", "-f", "-")
	o.await("the children", func() bool {
		return strings.Count(o.kubectl("get -n shop sites"), "Progressing") == settledSites
	})
	o.rollOut()
}

// rollOut stands in for the Deployment controller, and waits until all Sites are
// available.
func (o siteOperator) rollOut() {
	deployments := kubernetes.NewForConfigOrDie(o.cluster.Config()).AppsV1().Deployments("shop")
	var all appsv1.DeploymentList
	o.get("-n shop deployments", &all)
	for _, d := range all.Items {
		patch := fmt.Appendf(nil, `{"metadata": {"annotations": {"deployment.kubernetes.io/revision": "1"}},
			"status": {"observedGeneration": %d, "replicas": 2, "updatedReplicas": 2, "readyReplicas": 2}}`, d.Generation)
		_, err := deployments.Patch(o.Context(), d.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
		rig.Must(o.T, err)
	}
	o.await("the statuses", func() bool {
		return strings.Count(o.kubectl("get -n shop sites"), "Available") == settledSites
	})
}

// reconcileAll calls cause, and waits until each Site has been reconciled since. A
// reconcile shows itself by writing the DNS record.
func (o siteOperator) reconcileAll(cause func()) {
	rig.Must(o.T, os.RemoveAll(o.zone))
	rig.Must(o.T, os.Mkdir(o.zone, 0o700))
	cause()
	o.await("a reconcile of each Site", func() bool {
		records, err := os.ReadDir(o.zone)
		return err == nil && len(records) == settledSites
	})
}

// writeCounter matches the server's count of writes to a Site, a child or a status.
var writeCounter = regexp.MustCompile(`(?m)^apiserver_request_total\{.*` +
	`resource="(?:sites|deployments|services|poddisruptionbudgets)".*` +
	`verb="(?:POST|PUT|PATCH|APPLY|DELETE)".*\} (\d+)$`)

// writes returns the number of these requests, including those that have failed or
// have changed nothing.
func (o siteOperator) writes() (total int) {
	for _, match := range writeCounter.FindAllStringSubmatch(o.kubectl("get --raw /metrics"), -1) {
		count, err := strconv.Atoi(match[1])
		rig.Must(o.T, err)
		total += count
	}
	return total
}

// drifts are changes that the operator must undo. command is a kubectl command, with %s
// for the object, and field is what it changes.
var drifts = []struct{ kind, command, field string }{
	{"deployment", "set image %s server=httpd", ".spec.template"},
	{"deployment", "scale %s --replicas=5", ".spec.replicas"},
	{"deployment", `patch %s -p {"spec":{"template":{"metadata":{"annotations":null}}}}`, ".spec.template"},
	{
		"deployment",
		`patch %s --type json -p [{"op":"add","path":"/spec/template/spec/containers/0/envFrom/-",` +
			`"value":{"secretRef":{"name":"other"}}}]`,
		".spec.template",
	},
	{"deployment", `patch %s --type merge -p {"metadata":{"managedFields":[{}]},"spec":{"replicas":5}}`, ".spec.replicas"},
	{"deployment", "delete %s", ".spec"},
	{"service", `patch %s -p {"spec":{"selector":{"extra":"label"}}}`, ".spec.selector"},
	{"service", `patch %s --type merge -p {"spec":{"ports":null,"type":"ExternalName","externalName":"a.example"}}`, ".spec.ports[*].port"},
	{"service", "delete %s", ".spec.ports"},
	{"pdb", `patch %s -p {"spec":{"minAvailable":"1%%"}}`, ".spec"},
	{"pdb", "delete %s", ".spec"},
	{"site", `patch %s --subresource status --type merge -p {"status":null}`, ".status.conditions[*].reason"},
	{
		"site",
		`patch %s --subresource status --type json -p [{"op":"replace","path":"/status/conditions/0/reason","value":"Other"}]`,
		".status.conditions[*].reason",
	},
}

// causeDrifts causes each drift, at the Sites from a number on. It returns a function
// that waits until all of them are undone.
func (o siteOperator) causeDrifts(firstSite int) (awaitRepairs func()) {
	want := map[string]string{} // by the command that reads the field
	for i, drift := range drifts {
		object := fmt.Sprintf("-n shop %s/site-%d", drift.kind, firstSite+i)
		read := "get --ignore-not-found " + object + " -o jsonpath={" + drift.field + "}"
		want[read] = o.kubectl(read)

		output := o.kubectl(fmt.Sprintf(drift.command, object))
		if want[read] == "" || strings.Contains(output, "no change") {
			o.Fatalf("%q tests nothing: the field was %q, and kubectl says %q", drift.command, want[read], output)
		}
	}

	return func() {
		for read, value := range want {
			o.await(read+" = "+value, func() bool { return o.kubectl(read) == value })
		}
	}
}
