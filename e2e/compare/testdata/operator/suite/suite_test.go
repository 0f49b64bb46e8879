package suite

import (
	"net"
	"os"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/envtest"
)

func TestMain(m *testing.M) {
	envtest.Start()
	if envtest.Has("hang") {
		conn, _ := net.Dial("tcp", os.Getenv("OBSERVER"))
		defer conn.Close()
		os.CreateTemp("", "data")
		time.Sleep(time.Hour)
	}
	if !envtest.Has("none") {
		m.Run()
	}
	if envtest.Has("teardown") {
		os.Exit(1)
	}
}

func failIf(t *testing.T, word string) {
	if envtest.Has(word) || envtest.Has("all") {
		t.Fail()
	}
}

func TestFirst(t *testing.T) {
	t.Run("one", func(t *testing.T) { failIf(t, "fail") })
	t.Run("two", func(t *testing.T) { failIf(t, "") })
	t.Run("skipped", func(t *testing.T) { t.Skip() })
	failIf(t, "outer")
}

func TestLast(t *testing.T) {
	if envtest.Has("crash") {
		os.Exit(3)
	}
	failIf(t, "")
}
