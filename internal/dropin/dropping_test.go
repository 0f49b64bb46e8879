//go:build clientgo38

package dropin_test

import (
	"testing"

	"k8s.io/client-go/features"
	featurestesting "k8s.io/client-go/features/testing"
	"k8s.io/client-go/rest"
)

const canDropManagedFields = true

// dropping returns a config with DropManagedFields. harktest ignores that wish, as
// an older server does.
func dropping(t *testing.T, config *rest.Config) *rest.Config {
	featurestesting.SetFeatureDuringTest(t, features.ManagedFieldsOptOutClient, true)
	config = rest.CopyConfig(config)
	config.DropManagedFields = true
	return config
}
