package root

import (
	"os"
	"testing"

	"go.uber.org/goleak"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/gocampus/hark/internal/testing/testenv"
)

// childVariable makes the test binary run as a program instead of the tests.
const childVariable = "HARK_TEST_CHILD"

// roles has the programs that the test binary can play, by the value of
// childVariable. The test files add theirs in init.
var roles = map[string]func(){}

// A command must end all goroutines that it has started.
func TestMain(m *testing.M) {
	if play := roles[os.Getenv(childVariable)]; play != nil {
		play()
		return
	}

	testenv.UnsetSettings()
	forgetDefaultCluster()
	goleak.VerifyTestMain(m)
}

// forgetDefaultCluster keeps commands away from the user's cluster. client-go
// has looked at the home folder and at KUBERNETES_MASTER before TestMain begins.
func forgetDefaultCluster() {
	clientcmd.RecommendedHomeFile = os.DevNull
	clientcmd.ClusterDefaults = api.Cluster{Server: "http://localhost:8080"}

	overrides := &clientcmd.ConfigOverrides{ClusterDefaults: clientcmd.ClusterDefaults}
	defaults := clientcmd.NewDefaultClientConfig(*api.NewConfig(), overrides)
	clientcmd.DefaultClientConfig = *defaults.(*clientcmd.DirectClientConfig)
}
