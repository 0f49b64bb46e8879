package tracing_test

import (
	"testing"

	"github.com/gocampus/hark/internal/testing/testenv"
)

// OpenTelemetry's SDK reads its settings, such as the sampler, from the environment.
func TestMain(m *testing.M) {
	testenv.UnsetSettings()
	m.Run()
}
