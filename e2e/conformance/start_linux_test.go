package conformance

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/gocampus/hark/e2e/cluster"
)

// BenchmarkStart starts the real programs and hark-apiserver in turn, with envtest's defaults. It
// reports medians: the time of Environment.Start, and the private memory a second later.
func BenchmarkStart(b *testing.B) {
	log.SetLogger(logr.Discard())
	real, err := cluster.Build(b.Context(), cluster.BuildOptions{})
	if err != nil {
		b.Fatal(err)
	}
	dirs, figures := map[string]string{"real": real, "hark": buildProgram(b)}, map[string][]float64{}
	for b.Loop() {
		for name, dir := range dirs {
			b.Setenv("KUBEBUILDER_ASSETS", dir)
			environment, began := &envtest.Environment{}, time.Now()
			if _, err := environment.Start(); err != nil {
				b.Fatal(err)
			}
			figures[name+"-ms"] = append(figures[name+"-ms"], float64(time.Since(began).Milliseconds()))
			time.Sleep(time.Second)
			figures[name+"-MiB"] = append(figures[name+"-MiB"], privateMiBOfChildren())
			if err := environment.Stop(); err != nil {
				b.Fatal(err)
			}
		}
	}
	b.ReportMetric(0, "ns/op")
	for unit, values := range figures {
		slices.Sort(values)
		b.ReportMetric(values[len(values)/2], unit)
	}
}

// privateMiBOfChildren adds up the resident memory of the child processes that no file backs.
func privateMiBOfChildren() (sum float64) {
	files, _ := filepath.Glob("/proc/[0-9]*/status")
	for _, file := range files {
		status, _ := os.ReadFile(file) // the process may have ended
		if strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", os.Getpid())) {
			var kib float64
			_, value, _ := strings.Cut(string(status), "RssAnon:")
			fmt.Sscan(value, &kib)
			sum += kib / 1024
		}
	}
	return sum
}
