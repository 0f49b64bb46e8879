package clientgo_test

import (
	"testing"

	"k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/internal/testing/contract"
)

func TestMain(m *testing.M) {
	contract.CaptureLog()
	workqueue.SetProvider(provider{})
	m.Run()
}
