//go:build unix

package root

import (
	"context"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/kube"
)

func TestWatch_failsIfItsTimeEndsBeforeTheFirstList(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.Inject(harktest.Fault{Resource: "secrets", Code: 500})
	for _, kinds := range []string{"secrets", "pods,secrets", "pods,widgets.example.com"} {
		hark := c.watch(kinds, "--for", "300ms")
		if code := hark.exit(); code != cmdutil.ExitError ||
			!strings.Contains(hark.err.String(), "before the first list") {
			t.Errorf("%s: exit %d; stderr:\n%s", kinds, code, hark.err)
		}
	}
}

func TestWatch_escapesControlCharactersInYAML(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.do(c.Create(t.Context(), &corev1.ConfigMap{
		Namespace: "default", Name: "odd",
		Data: map[string]string{"a": "a\u0080b\u007f\uffff"},
	}))
	c.watch("cm", "-o", "yaml").prints(`"a\x80b\x7F\uFFFF"`)
}

func TestWithTimeout_waitsForACredentialPlugin(t *testing.T) {
	randtest.SkipIfShort(t)
	config := harktest.StartWith(t, harktest.Options{Token: "secret"}).Config()
	config.BearerToken = ""

	// The plugin takes 4 s, which is longer than both timeouts below.
	config.ExecProvider = &api.ExecConfig{
		APIVersion:      "client.authentication.k8s.io/v1",
		InteractiveMode: "Never",
		Command:         "sh",
		Args: []string{
			"-c",
			`sleep 4; echo '{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","status":{"token":"secret"}}'`,
		},
	}
	client, err := kube.New(config, kube.Options{ResponseTimeout: 3 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer client.CloseIdle()

	env := cmdutil.NewEnv(cmdutil.Process{Getenv: environment(nil).get, Hooks: hurried})
	if _, err := connect.WithTimeout(t.Context(), env, client, 3*time.Second,
		func(ctx context.Context) (kube.Kind, error) {
			return client.Resolve(ctx, "pods")
		}); err != nil {
		t.Error(err)
	}
}
