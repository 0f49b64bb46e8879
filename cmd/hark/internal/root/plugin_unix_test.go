//go:build unix

package root

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/randtest"
)

const tryLogin = "\ntry: log in again"

// pluginCluster is a cluster whose kubeconfig has a credential plugin.
type pluginCluster struct {
	*cluster
	login string // a file that the plugin gets as its argument
}

// newPluginCluster returns a cluster to which the user has not logged in. The
// command cat makes a plugin that works once logIn has been called.
func newPluginCluster(t *testing.T, command string) pluginCluster {
	t.Helper()
	c := pluginCluster{
		cluster: newCluster(t, harktest.Options{Token: "secret"}),
		login:   filepath.Join(t.TempDir(), "login"),
	}

	config, err := clientcmd.LoadFromFile(c.kubeconfig)
	c.do(err)
	for name := range config.AuthInfos {
		config.AuthInfos[name] = &api.AuthInfo{Exec: &api.ExecConfig{
			APIVersion:      "client.authentication.k8s.io/v1",
			InteractiveMode: "Never",
			Command:         command,
			Args:            []string{c.login},
		}}
	}
	c.do(clientcmd.WriteToFile(*config, c.kubeconfig))
	return c
}

// logIn supplies a token that has expired, so that each request runs the plugin.
func (c pluginCluster) logIn() {
	write(c.t, c.login, `{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential",
		"status":{"token":"secret","expirationTimestamp":"2001-01-01T00:00:00Z"}}`)
}

func (c pluginCluster) logOut() { c.do(os.Remove(c.login)) }

func TestPluginHint_fitsTheFailure(t *testing.T) {
	for command, want := range map[string]string{
		"false":           tryLogin,
		"echo":            tryLogin, // its output is no credential
		"no-such-plugin":  "\ntry: install the credential plugin no-such-plugin,",
		"/no/such/plugin": "\ntry: install the credential plugin /no/such/plugin,",
	} {
		hark := newPluginCluster(t, command).watch("pods")
		if code := hark.exit(); code != cmdutil.ExitError || !strings.Contains(hark.err.String(), want) {
			t.Errorf("%s: exit %d; want 1 and %q in\n%s", command, code, want, hark.err)
		}
	}
}

func TestPluginHint_isNotGivenIfThePluginWorks(t *testing.T) {
	c := newPluginCluster(t, "cat")
	c.logIn()
	c.watch("pods", "-s", "https://127.0.0.1:"+closedPort(t)).says("\ntry: kubectl cluster-info")
}

func TestPluginHint_isGivenWhileRunWaitsForTheServer(t *testing.T) {
	c := newPluginCluster(t, "cat")
	hark := c.run("configmaps", "--", "true")
	hark.says(tryLogin)

	c.logIn()
	hark.listens(1)
	if n := strings.Count(hark.err.String(), "getting credentials"); n != 1 {
		t.Errorf("the failure is printed %d times; want once:\n%s", n, hark.err)
	}
}

func TestPluginHint_isGivenWhileWaitingForATypeOrNamespace(t *testing.T) {
	for _, args := range []string{"widgets --wait", "pods -n none --wait"} {
		c := newPluginCluster(t, "cat")
		c.logIn()
		hark := c.watch(strings.Fields(args)...)
		hark.says("waiting for the ")

		c.logOut()
		hark.says(tryLogin)
		hark.interrupt()
	}
}

func TestPluginHint_isGivenWhenAWatchCannotReconnect(t *testing.T) {
	c := newPluginCluster(t, "cat")
	c.logIn()
	hark := c.watch("pods").listens(1)

	c.logOut()
	c.CloseWatches()
	hark.says(tryLogin)

	c.logIn()
	c.createPod("a")
	hark.prints("default/a")
}

// The watches stay open, so only hark's other requests notice the failure.
func TestPluginHint_isGivenWhenARequestOfRunFails(t *testing.T) {
	randtest.SkipIfShort(t) // it waits for a renewal of the Lease

	for _, flag := range []string{"--finalizer=example.com/x", "--leader-elect " + leaseNameFlag} {
		t.Run(flag, func(t *testing.T) {
			c := newPluginCluster(t, "cat")
			c.logIn()
			hark := c.run(strings.Fields("configmaps " + flag + " -- echo ran")...)
			c.createConfigMap("a", "1")
			hark.prints("ran")

			c.logOut()
			c.createConfigMap("b", "1")
			hark.says(tryLogin)
			c.logIn()
		})
	}
}

func TestKuberc_decidesWhetherAPluginRuns(t *testing.T) {
	const (
		header   = "apiVersion: kubectl.config.k8s.io/v1beta1\nkind: Preference\n"
		denyAll  = header + "credentialPluginPolicy: DenyAll\n"
		allow    = header + "credentialPluginPolicy: Allowlist\ncredentialPluginAllowlist:\n"
		refused  = "allow it in "
		unusable = "set KUBERC=off"
	)
	as := func(version, document string) string { return strings.Replace(document, "v1beta1", version, 1) }
	for name, tc := range map[string]struct {
		kuberc string
		env    environment
		runs   bool
		says   string
	}{
		"no policy":            {kuberc: header, runs: true},
		"only a comment":       {kuberc: "# nothing\n", runs: true},
		"deny all":             {kuberc: denyAll, says: refused},
		"saved on Windows":     {kuberc: "\ufeff" + strings.ReplaceAll(denyAll, "\n", "\r\n"), says: refused},
		"allowed":              {kuberc: allow + "- command: touch\n", runs: true},
		"another allowed":      {kuberc: allow + "- name: cat\n", says: refused},
		"a newer one first":    {kuberc: as("v9", header) + "---\n" + denyAll, says: refused},
		"a newer denial first": {kuberc: as("v9", denyAll) + "---\n" + header, says: unusable},
		"a newer list first":   {kuberc: as("v9", allow) + "---\n" + allow + "- command: touch\n", runs: true},
		"v1":                   {kuberc: as("v1", header), runs: true},
		"v1 allows it":         {kuberc: as("v1", allow) + "- command: touch\n", runs: true},
		"v1 allows another":    {kuberc: as("v1", allow) + "- command: cat\n", says: refused},
		"a denial of v1 first": {kuberc: as("v1", denyAll) + "---\n" + header, says: refused},
		"an unknown field":     {kuberc: denyAll + "other: 1\n", says: "ignored a part of"},
		"a bad alias":          {kuberc: header + "aliases: 1\n", runs: true},
		"a bad alias first":    {kuberc: header + "aliases: 1\n---\n" + denyAll, says: refused},
		"a bad denial first":   {kuberc: denyAll + "defaults: 1\n---\n" + header, runs: true},
		"a new field first":    {kuberc: denyAll + "aliases: [{other: 1}]\n---\n" + header, says: refused},
		"only carriage returns": {
			kuberc: strings.ReplaceAll(header+"aliases: 1\n---\n"+denyAll, "\n", "\r"), says: refused,
		},
		"a bad default":   {kuberc: denyAll + "defaults: [{options: [{default: true}]}]\n", says: refused},
		"mistyped policy": {kuberc: header + "credentialPluginPolicy: denyall\n", says: unusable},
		"no YAML":         {kuberc: denyAll + "[", says: unusable},
		"a missing file":  {kuberc: header, env: environment{"KUBERC": "/no/such/kuberc"}, says: unusable},
		"turned off":      {kuberc: denyAll, env: environment{"KUBERC": "off"}, runs: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := newPluginCluster(t, "touch")
			dir := filepath.Join(os.Getenv("HOME"), ".kube")
			c.do(os.MkdirAll(dir, 0o700))
			write(t, filepath.Join(dir, "kuberc"), tc.kuberc)

			got := run(t.Context(), tc.env, "hark", "watch", "pods", "--kubeconfig", c.kubeconfig)
			_, err := os.Stat(c.login)
			if hasRun := err == nil; hasRun != tc.runs || !strings.Contains(got.err, tc.says) {
				t.Errorf("the plugin has run: %t; want %t and %q: %s", hasRun, tc.runs, tc.says, got)
			}
		})
	}
}
