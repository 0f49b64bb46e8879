package dropin_test

import (
	"testing"

	"github.com/gocampus/hark/internal/testing/contract"
)

func TestMain(m *testing.M) {
	contract.CaptureLog()
	m.Run()
}
