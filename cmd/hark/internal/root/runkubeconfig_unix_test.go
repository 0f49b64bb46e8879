//go:build unix

package root

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/testenv"
)

func init() {
	roles["kubeconfig-path"] = func() { // works with and without --stream
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			fmt.Printf("<%s>\n", os.Getenv("KUBECONFIG"))
			answerDone(in.Bytes())
		}
	}
	roles["default-namespace"] = func() { // works with and without --stream
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			var request struct{ Key struct{ Namespace string } }
			_ = json.Unmarshal(in.Bytes(), &request)
			config := must.Get(clientcmd.LoadFromFile(os.Getenv("KUBECONFIG")))
			context := config.Contexts[config.CurrentContext]
			fmt.Printf("in %s the default is %s, and hark's is %s.\n",
				request.Key.Namespace, context.Namespace, os.Getenv("HARK_DEFAULT_NAMESPACE"))

			if len(os.Args) > 1 {
				context.Namespace = os.Args[1]
				_ = clientcmd.WriteToFile(*config, os.Getenv("KUBECONFIG"))
			}
			answerDone(in.Bytes())
		}
	}
	roles["reads-settings"] = func() { // loads its kubeconfig once, and names no namespace
		loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(
			clientcmd.NewDefaultClientConfigLoadingRules(), &clientcmd.ConfigOverrides{})
		namespace, _, _ := loader.Namespace()
		configMaps := coreclient.NewForConfigOrDie(must.Get(loader.ClientConfig())).ConfigMaps(namespace)

		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			if settings, err := configMaps.Get(context.Background(), "x", metav1.GetOptions{}); err != nil {
				fmt.Println(err)
			} else {
				fmt.Printf("read %s/%s\n", settings.Namespace, settings.Name)
			}
			answerDone(in.Bytes())
		}
	}
	roles["server"] = func() {
		config, _ := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
		fmt.Println(config.Host)
	}
}

// programConfigPath waits for the path that the role "kubeconfig-path" prints.
func programConfigPath(t *testing.T, hark *live) string {
	t.Helper()
	hark.prints(">\n")
	return regexp.MustCompile(`<(.*)>`).FindStringSubmatch(hark.out.String())[1]
}

// programConfig loads the current content of the program's kubeconfig.
func programConfig(t *testing.T, hark *live) (config *rest.Config, namespace string) {
	t.Helper()
	loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(
		&clientcmd.ClientConfigLoadingRules{ExplicitPath: programConfigPath(t, hark)},
		&clientcmd.ConfigOverrides{},
	)
	config, err := loader.ClientConfig()
	if err != nil {
		t.Fatal(err)
	}
	namespace, _, _ = loader.Namespace()
	return config, namespace
}

// awaitReload returns when an idle hark has seen the latest change of the user's
// kubeconfig. path is the program's kubeconfig, which hark restores in the same
// loop. The first round that does so may have begun before the change.
func awaitReload(t *testing.T, path string) {
	t.Helper()
	for range 2 {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		waitUntil(t, "the program's kubeconfig", func() bool {
			_, err := os.Stat(path)
			return err == nil
		})
	}
}

// editKubeconfig adds the context "prod" to the cluster's kubeconfig, and makes further changes.
func (c *cluster) editKubeconfig(edit func(*api.Config)) {
	config, err := clientcmd.LoadFromFile(c.kubeconfig)
	c.do(err)
	config.Clusters["prod"] = &api.Cluster{Server: "https://127.0.0.1:1"}
	config.Contexts["prod"] = &api.Context{Cluster: "prod"}
	edit(config)
	c.do(clientcmd.WriteToFile(*config, c.kubeconfig))
}

func TestRun_givesTheProgramItsConnection(t *testing.T) {
	c := newCluster(t, harktest.Options{TLS: true})
	dir, err := filepath.EvalSymlinks(t.TempDir())
	c.do(err)
	t.Chdir(dir)

	// The name is random, because client-go caches a transport for each path,
	// even from an earlier run of this test.
	ca := "ca-" + rand.Text()
	write(t, ca, string(c.Config().CAData))

	token, plugin := filepath.Join(filepath.Dir(c.kubeconfig), "token"),
		filepath.Join(filepath.Dir(c.kubeconfig), "login")
	write(t, token, "t")
	c.do(os.WriteFile(plugin, []byte(`#!/bin/sh
echo '{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","status":{"token":"t"}}'`), 0o700))
	c.editKubeconfig(func(k *api.Config) {
		k.CurrentContext = "prod"
		k.AuthInfos["file"] = &api.AuthInfo{TokenFile: "token"}
		k.AuthInfos["plugin"] = &api.AuthInfo{Exec: &api.ExecConfig{
			Command:         "./login",
			APIVersion:      "client.authentication.k8s.io/v1",
			InteractiveMode: "Never",
		}}
	})

	host := c.Config().Host
	for flags, right := range map[string]func(*rest.Config) bool{
		"--context harktest --stream": func(r *rest.Config) bool {
			return len(r.CAData) > 0
		},
		"--cluster harktest --user file": func(r *rest.Config) bool {
			return r.BearerTokenFile == token
		},
		"--cluster harktest --user plugin": func(r *rest.Config) bool {
			return r.ExecProvider.Command == plugin
		},
		"--insecure-skip-tls-verify --token t -s " + host: func(r *rest.Config) bool {
			return r.Insecure && r.BearerToken == "t"
		},
		"--certificate-authority " + ca + " --tls-server-name localhost -s " + host: func(r *rest.Config) bool {
			return r.CAFile == filepath.Join(dir, ca) && r.ServerName == "localhost"
		},
		"--context harktest --as ann --as-group ops --as-uid 7": func(r *rest.Config) bool {
			return r.Impersonate.UserName == "ann" && r.Impersonate.UID == "7" &&
				reflect.DeepEqual(r.Impersonate.Groups, []string{"ops"})
		},
	} {
		hark := c.run(append(strings.Fields(flags), "namespaces/default", "-n", "team",
			"--", program(t, "kubeconfig-path"))...)
		if config, namespace := programConfig(t, hark); config.Host != host ||
			namespace != "team" ||
			!right(config) {
			t.Errorf("%s: the program has namespace %s and %v", flags, namespace, config)
		}
		hark.interrupt()
	}
}

// newClusterOfTenants returns a cluster with two ConfigMaps in each of the namespaces a and b.
func newClusterOfTenants(t *testing.T) *cluster {
	c := newCluster(t, harktest.Options{})
	for _, name := range []string{"a", "b"} {
		c.do(c.Create(t.Context(), &corev1.Namespace{
			Name: name, Labels: map[string]string{"team": "web"},
		}))
		for _, object := range []string{"x", "y"} {
			c.do(c.Create(t.Context(), &corev1.ConfigMap{Namespace: name, Name: object}))
		}
	}
	return c
}

func TestRun_givesEachRunItsOwnDefaultNamespace(t *testing.T) {
	c := newClusterOfTenants(t)

	// The value is what the program gets in HARK_DEFAULT_NAMESPACE.
	for args, own := range map[string]string{
		"cm -n a,b -- PROGRAM":                        "a",
		"cm -n b,a -- PROGRAM":                        "b",
		"cm -n b -n a,b -- PROGRAM":                   "b",
		"cm -n a,b -- PROGRAM edited":                 "a",
		"cm -A -- PROGRAM edited":                     "default",
		"cm -A -n ops -- PROGRAM":                     "ops",
		"cm:n=a,b -- PROGRAM":                         "default",
		"cm --namespace-selector team=web -- PROGRAM": "default",
	} {
		words := strings.Fields("--once --workers=1 " + args)
		words[slices.Index(words, "PROGRAM")] = program(t, "default-namespace")
		hark := c.run(words...)
		hark.exit()

		for _, namespace := range []string{"a", "b"} {
			want := fmt.Sprintf("in %s the default is %[1]s, and hark's is %s.", namespace, own)
			if strings.Count(hark.out.String(), want) != 2 {
				t.Errorf("%s: want twice %q\n%s%s", args, want, hark.out, hark.err)
			}
		}
	}
}

func TestRun_givesAStreamADefaultNamespaceOnlyIfItServesOne(t *testing.T) {
	c := newClusterOfTenants(t)

	const refused = `invalid namespace "HARK-STREAM-HAS-NO-DEFAULT-NAMESPACE/`
	for args, want := range map[string]string{
		"cm -n b":                          "read b/x",
		"cm:n=b -n a":                      "read b/x",
		"cm,namespaces -n b":               "read b/x",
		"namespaces -A -n b":               "read b/x",
		"cm -n b --related all=cm:n=a":     "read b/x",
		"cm -n a,b":                        refused,
		"cm:n=a,b":                         refused,
		"cm:n=b namespaces/a -n a":         refused,
		"cm -A":                            refused,
		"cm -A -n a":                       refused,
		"cm --namespace-selector team=web": refused,
	} {
		words := strings.Fields("--once --stream --workers=1 " + args)
		hark := c.run(append(words, "--", program(t, "reads-settings"))...)
		hark.exit()

		out := hark.out.String()
		if requests := strings.Count(out, "\n"); requests == 0 || strings.Count(out, want) != requests {
			t.Errorf("%s: want %q for each request\n%s%s", args, want, out, hark.err)
		}
	}
}

// A program of --stream may itself call hark.
func TestRun_refusesTheNamespaceOfTheContextOnlyIfItUsesIt(t *testing.T) {
	c := newClusterOfTenants(t)
	c.editKubeconfig(func(k *api.Config) { k.Contexts[k.CurrentContext].Namespace = "no/name" })

	for args, isRefused := range map[string]bool{
		"cm": true, "cm -n a": false, "cm -A": false, "cm:n=a": false, "namespaces": false,
	} {
		words := append([]string{"hark", "run", "--kubeconfig", c.kubeconfig, "--once", "--dry-run"},
			strings.Fields(args)...)
		got := run(t.Context(), nil, append(words, "--", program(t, "server"))...)
		if strings.Contains(got.err, `invalid namespace "no/name"`) != isRefused || (got.code != 0) != isRefused {
			t.Errorf("%s: %s", args, got)
		}
	}
}

func TestRun_keepsTheKubeconfigOfAJobThatOutlivesItsRun(t *testing.T) {
	testenv.NeedsPrograms(t, "sh", "sleep", "setsid")

	// The jobs end with the test, whose end removes the directory.
	const waits = `while [ -d "$JOB_DIR" ]; do sleep 0.1; done`
	t.Run("shell", func(t *testing.T) {
		expectJobKeepsKubeconfig(t, strings.Replace(setsidRecipe(t), "JOB", waits, 1))
	})

	// Python's subprocess starts a job in this way.
	t.Run("closed descriptors", func(t *testing.T) {
		if runtime.GOOS != "linux" {
			t.Skip("only Linux shows the environment of a job")
		}
		testenv.NeedsPrograms(t, "bash")
		expectJobKeepsKubeconfig(t, `setsid bash -c '`+
			`for n in {3..63}; do eval "exec $n>&-"; done; ( `+waits+` ) >/dev/null 2>&1 &'`)
	})
}

// expectJobKeepsKubeconfig lets one run start a job with a shell command, and many
// runs in other namespaces follow.
func expectJobKeepsKubeconfig(t *testing.T, job string) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("job", "1")
	t.Setenv("JOB_DIR", t.TempDir())

	script := `case $HARK_NAME in job) ` + job + `; echo "<$KUBECONFIG>";; last) echo "the end";; esac`
	hark := c.run("configmaps", "-A", "--workers=1", "--", "sh", "-c", script)
	path := programConfigPath(t, hark)

	// These are far more namespaces than hark keeps files for.
	const namespaces = 300
	for n := range namespaces {
		name := fmt.Sprint("team-", n)
		c.do(c.Create(t.Context(), &corev1.Namespace{Name: name}))
		c.do(c.Create(t.Context(), &corev1.ConfigMap{Namespace: name, Name: "last"}))
	}
	waitUntil(t, "all runs", func() bool { return strings.Count(hark.out.String(), "the end") == namespaces })

	if _, namespace := programConfig(t, hark); namespace != "default" {
		t.Errorf("the job has the default namespace %s", namespace)
	}
	if files := must.Get(os.ReadDir(filepath.Dir(path))); len(files) > namespaces/2 {
		t.Errorf("hark keeps %d files", len(files))
	}
}

func TestRun_programGetsNewCredentialsButNoOtherContext(t *testing.T) {
	c := newCluster(t, harktest.Options{TLS: true})
	t.Setenv("KUBECONFIG", c.kubeconfig)
	hark := startWith(t, hurried, nil, "hark", "run", "namespaces/default", "--", program(t, "kubeconfig-path"))
	programConfig(t, hark)

	c.editKubeconfig(func(k *api.Config) {
		k.CurrentContext = "prod"
		k.AuthInfos[k.Contexts["harktest"].AuthInfo] = &api.AuthInfo{Token: "renewed"}
	})
	waitUntil(t, "the new token", func() bool {
		config, _ := programConfig(t, hark)
		if config.Host != c.Config().Host {
			t.Fatalf("the program has the server %s", config.Host)
		}
		return config.BearerToken == "renewed"
	})
}

func TestRun_programGetsNoRefreshTokenThatAppearsLater(t *testing.T) {
	c := newOIDCCluster(t)
	c.logIn(validIDToken, "")
	hark := c.run("namespaces/default", "--", program(t, "kubeconfig-path"))
	path := programConfigPath(t, hark)

	// A new login without a refresh token is passed on.
	newer := idToken(2101)
	c.logIn(newer, "")
	waitUntil(t, "the new ID token", func() bool { return strings.Contains(read(t, path), newer) })

	c.logIn(idToken(2102), firstRefreshToken)
	awaitReload(t, path)
	if got := read(t, path); strings.Contains(got, firstRefreshToken) || !strings.Contains(got, newer) {
		t.Errorf("the program has not kept its login:\n%s", got)
	}
}

func TestRun_leavesNoCredentialsWhenKilled(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	temporary := filepath.Join(t.TempDir(), `a "b"`)
	c.do(os.Mkdir(temporary, 0o755))
	t.Setenv("TMPDIR", temporary)

	for _, last := range []os.Signal{os.Interrupt, syscall.SIGKILL} {
		hark := c.separate("patient")
		hark.line()

		// The kubeconfig is named by rand.Text, which returns 26 characters.
		files, _ := filepath.Glob(filepath.Join(temporary, "*", strings.Repeat("?", 26)))
		if len(files) != 1 {
			t.Fatalf("temporary files: %v; want the kubeconfig", files)
		}
		for path, want := range map[string]os.FileMode{files[0]: 0o600, filepath.Dir(files[0]): 0o700} {
			if info, err := os.Stat(path); err != nil || info.Mode().Perm() != want {
				t.Errorf("%s: %v, %v; want mode %v", path, info, err, want)
			}
		}

		signalTo(t, hark.cmd, os.Interrupt)
		hark.says("Ctrl+C again")
		signalTo(t, hark.cmd, last)
		_ = hark.cmd.Wait()
		waitUntil(t, "the removal", func() bool {
			left, err := os.ReadDir(temporary)
			return err == nil && len(left) == 0
		})
	}
}
