package clientgo_test

import (
	"testing"

	"k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/testenv"
)

func TestMain(m *testing.M) {
	testenv.UnsetSettings()
	contract.CaptureLog()
	workqueue.SetProvider(provider{})
	m.Run()
}
