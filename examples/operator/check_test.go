package main

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/harktest"
)

// loadConfig loads the CRD, and the roles with which Check compares each request.
func loadConfig(s *harktest.Server) error {
	for _, name := range []string{"account.yaml", "example.com_sites.yaml", "role.yaml"} {
		manifest, err := os.ReadFile(filepath.Join("config", name))
		if err != nil {
			return err
		}
		if _, err := s.Load(bytes.NewReader(manifest)); err != nil {
			return err
		}
	}
	return nil
}

func TestRun_survivesFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("runs the operator once for each fault")
	}
	zone := filepath.Join(t.TempDir(), "zone")
	web := metav1.ObjectMeta{Namespace: "shop", Name: "web"}
	site := &Site{ObjectMeta: web, Spec: SiteSpec{Image: "nginx", Secret: "web"}}
	secret := &corev1.Secret{ObjectMeta: web}
	harktest.Check(t, harktest.Scenario{
		Setup: func(s *harktest.Server) error {
			return errors.Join(loadConfig(s), os.RemoveAll(zone), os.Mkdir(zone, 0o700))
		},
		Controller: func(ctx context.Context, config *rest.Config) error {
			return run(ctx, config, []string{"shop"}, zone, http.NewServeMux(), http.NewServeMux())
		},
		User:                   "system:serviceaccount:site-operator:site-operator",
		EnforceOwnerReferences: true,
		Steps: []harktest.Step{
			harktest.CreateStep(site),
			harktest.CreateStep(secret),
			harktest.ChangeStep("scale to 1", site, func(s *Site) { s.Spec.Replicas = 1 }),
			harktest.ChangeStep("change the Secret", secret, func(s *corev1.Secret) { s.StringData = map[string]string{"GREETING": "hi"} }),
			harktest.DeleteStep(site),
		},
		Outside: func() any { return records(zone) },
		Invariant: func(s *harktest.Server) error {
			err := s.Get(context.Background(), &Site{ObjectMeta: web})
			if apierrors.IsNotFound(err) && len(records(zone)) > 0 {
				return errors.New("the Site is gone, but its DNS record is not")
			}
			return nil
		},
	})
}

// records returns the content of each file of a zone, or the error of reading it.
func records(zone string) map[string]string {
	all := map[string]string{}
	files, err := os.ReadDir(zone)
	if err != nil {
		all[zone] = err.Error()
	}
	for _, file := range files {
		address, err := os.ReadFile(filepath.Join(zone, file.Name()))
		all[file.Name()] = string(address)
		if err != nil {
			all[file.Name()] = err.Error()
		}
	}
	return all
}

// BenchmarkCheck reports the CPU that harktest.Check takes for 100 plans of this operator, with the runs that have no fault.
// The goal is at most 15 s. A benchmark cannot use virtual time, so a child process runs the test.
func BenchmarkCheck(b *testing.B) {
	summary := regexp.MustCompile(`(\d+) faults were injected`)
	var cpu time.Duration
	plans := 0
	for b.Loop() {
		child := exec.CommandContext(b.Context(), os.Args[0], "-test.run=^TestRun_survivesFaults$", "-test.v")
		output, err := child.CombinedOutput()
		match := summary.FindSubmatch(output)
		if err != nil || match == nil {
			b.Fatalf("the test has ended with %v:\n%s", err, output)
		}
		count, _ := strconv.Atoi(string(match[1])) // it has only digits
		plans += count
		cpu += child.ProcessState.UserTime() + child.ProcessState.SystemTime()
	}
	perHundred := cpu * 100 / time.Duration(plans)
	b.ReportMetric(perHundred.Seconds(), "cpu-s/100plans")
	b.ReportMetric(float64(plans)/float64(b.N), "plans/op")
}
