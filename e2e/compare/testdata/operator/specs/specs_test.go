package specs

import (
	"testing"

	"github.com/onsi/ginkgo/v2"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
)

func TestSpecs(t *testing.T) {
	envtest.Start()
	switch {
	case envtest.Has("setup"):
		ginkgo.RunSpecs(t, "failed", "skipped", "skipped")
	case envtest.Has("fail"):
		ginkgo.RunSpecs(t, "passed", "passed", "panicked")
	default:
		ginkgo.RunSpecs(t, "passed", "passed", "passed")
	}
}

func TestOther(*testing.T) {}
