//go:build !clientgo38

package dropin_test

import (
	"testing"

	"k8s.io/client-go/rest"
)

const canDropManagedFields = false

// dropping returns a config whose requests are those of client-go 0.38 with
// DropManagedFields. suites/virtual/mutants needs these tests with the version in go.mod.
func dropping(_ *testing.T, config *rest.Config) *rest.Config {
	config = rest.CopyConfig(config)
	config.ContentType = "application/json"
	config.AcceptContentTypes = "application/json; drop=metadata.managedFields"
	return config
}
