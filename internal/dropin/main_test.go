package dropin_test

import (
	"testing"

	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/testenv"
)

func TestMain(m *testing.M) {
	testenv.UnsetSettings()
	contract.CaptureLog()
	m.Run()
}
