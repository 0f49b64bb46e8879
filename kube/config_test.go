package kube

import (
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

const kubeconfigText = `
apiVersion: v1
kind: Config
current-context: one
clusters:
- {name: c1, cluster: {server: "https://one.test:6443"}}
- {name: c2, cluster: {server: "https://two.test:6443"}}
users:
- {name: u, user: {token: secret}}
contexts:
- {name: one, context: {cluster: c1, user: u}}
- {name: two, context: {cluster: c2, user: u, namespace: shop}}
`

// isolate gives the test a home and an environment without any configuration.
func isolate(t *testing.T) (home string) {
	t.Helper()
	home = t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("KUBECONFIG", "")
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	t.Setenv("KUBERNETES_SERVICE_PORT", "")

	// client-go works the path out once, when the program starts.
	old := clientcmd.RecommendedHomeFile
	clientcmd.RecommendedHomeFile = filepath.Join(home, ".kube", "config")
	t.Cleanup(func() { clientcmd.RecommendedHomeFile = old })
	return home
}

func write(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestLoadConfig_followsTheRulesOfKubectl(t *testing.T) {
	other := strings.ReplaceAll(kubeconfigText, ".test", ".env")
	for _, tc := range []struct {
		name            string
		home, env       bool
		explicit        bool
		options         ConfigOptions
		host, namespace string
	}{
		{"the file at home", true, false, false, ConfigOptions{}, "https://one.test:6443", "default"},
		{"$KUBECONFIG before it", true, true, false, ConfigOptions{}, "https://one.env:6443", "default"},
		{"a path before both", true, true, true, ConfigOptions{}, "https://one.explicit:6443", "default"},
		{"a context", true, false, false, ConfigOptions{Context: "two"}, "https://two.test:6443", "shop"},
		{"a namespace", true, false, false, ConfigOptions{Context: "two", Namespace: "x"},
			"https://two.test:6443", "x"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			home := isolate(t)
			if tc.home {
				write(t, clientcmd.RecommendedHomeFile, kubeconfigText)
			}
			if tc.env {
				t.Setenv("KUBECONFIG", write(t, filepath.Join(home, "env"), other))
			}
			if tc.explicit {
				tc.options.Kubeconfig = write(t, filepath.Join(home, "explicit"),
					strings.ReplaceAll(kubeconfigText, ".test", ".explicit"))
			}

			config, namespace, err := LoadConfig(tc.options)
			if err != nil {
				t.Fatal(err)
			}
			if config.Host != tc.host || namespace != tc.namespace || config.BearerToken != "secret" {
				t.Errorf("it is %s, namespace %s; want %s, namespace %s",
					config.Host, namespace, tc.host, tc.namespace)
			}
		})
	}
}

func TestLoadConfig_doesNotLimitRequests(t *testing.T) {
	isolate(t)
	write(t, clientcmd.RecommendedHomeFile, kubeconfigText)
	config, _, err := LoadConfig(ConfigOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if config.QPS >= 0 { // for client-go, 0 means 5 requests a second
		t.Errorf("QPS is %v; want a negative number", config.QPS)
	}
}

func TestLoadConfig_listsWhereItLooked(t *testing.T) {
	home := isolate(t)
	_, _, err := LoadConfig(ConfigOptions{})
	missing, ok := errors.AsType[*NoConfigError](err)
	if !ok {
		t.Fatalf("the error is %v; want a *NoConfigError", err)
	}
	want := "no configuration for a Kubernetes cluster: $KUBECONFIG (not set); default file " +
		filepath.Join(home, ".kube", "config") + " (does not exist); in-cluster service account (not in a pod)"
	if missing.Error() != want {
		t.Errorf("the error is %q; want %q", missing, want)
	}

	t.Setenv("KUBECONFIG", filepath.Join(home, "gone")+string(filepath.ListSeparator)+
		write(t, filepath.Join(home, "empty"), ""))
	_, _, err = LoadConfig(ConfigOptions{})
	want = "no configuration for a Kubernetes cluster: $KUBECONFIG " + filepath.Join(home, "gone") +
		" (does not exist); $KUBECONFIG " + filepath.Join(home, "empty") +
		" (names no cluster); in-cluster service account (not in a pod)"
	if err == nil || err.Error() != want {
		t.Errorf("the error is %v; want %q", err, want)
	}

	_, _, err = LoadConfig(ConfigOptions{Kubeconfig: filepath.Join(home, "empty")})
	want = "kubeconfig " + filepath.Join(home, "empty") + " (names no cluster)"
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the error is %v; want the file named", err)
	}
}

func TestLoadConfig_namesTheInvalidPart(t *testing.T) {
	home := isolate(t)
	write(t, clientcmd.RecommendedHomeFile, kubeconfigText)
	gone, garbled := filepath.Join(home, "gone"), write(t, filepath.Join(home, "garbled"), "clusters: {")

	for _, tc := range []struct {
		options ConfigOptions
		want    string
	}{
		{ConfigOptions{Kubeconfig: gone}, "kubeconfig " + gone + ": file does not exist"},
		{ConfigOptions{Kubeconfig: garbled}, garbled},
		{ConfigOptions{Context: "three"}, `context "three" does not exist`},
	} {
		_, _, err := LoadConfig(tc.options)
		if err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%+v: %v; want %q in it", tc.options, err, tc.want)
		}
		if _, ok := errors.AsType[*NoConfigError](err); ok {
			t.Errorf("%+v: it is a *NoConfigError, but there is a configuration", tc.options)
		}
	}
}

func TestLoadConfig_namesAMissingFileThatTheKubeconfigRefersTo(t *testing.T) {
	home := isolate(t)
	for _, tc := range []struct{ old, new string }{
		{`one.test:6443"`, `one.test:6443", certificate-authority: gone`},
		{"token: secret", "client-certificate: gone, client-key: gone"},
		{"token: secret", "tokenFile: gone"},
	} {
		path := write(t, filepath.Join(home, "config"), strings.Replace(kubeconfigText, tc.old, tc.new, 1))
		_, _, err := LoadConfig(ConfigOptions{Kubeconfig: path})
		if !errors.Is(err, os.ErrNotExist) || !strings.Contains(err.Error(), filepath.Join(home, "gone")) {
			t.Errorf("with %s: %v; want the missing file in it", tc.new, err)
		}
	}
}

func TestNew_rejectsAnInvalidConfiguration(t *testing.T) {
	for name, config := range map[string]*rest.Config{
		"none":       nil,
		"no address": {Host: "http://a b/"},
		"no certificate": {
			Host:            "https://server.test",
			TLSClientConfig: rest.TLSClientConfig{CAFile: "/does/not/exist"},
		},
		"two transports": {
			Host:            "https://server.test",
			Transport:       transport(nil),
			TLSClientConfig: rest.TLSClientConfig{Insecure: true},
		},
		"two credentials":  {Host: "https://server.test", Username: "u", Password: "p", BearerToken: "t"},
		"a path in a host": {Host: "server.test/a/b"},
	} {
		if _, err := New(config, Options{}); err == nil || !strings.HasPrefix(err.Error(), "kube: ") {
			t.Errorf("%s: New returned %v; want an error of kube", name, err)
		}
	}
}

// expectNoCredential checks that err says want, and that neither it nor an error
// that it wraps quotes hunter2, in plain text or in base64.
func expectNoCredential(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the error is %v; want %q in it", err, want)
	}
	for ; err != nil; err = errors.Unwrap(err) {
		if strings.Contains(err.Error(), "hunter2") || strings.Contains(err.Error(), "aHVudGVyMm") {
			t.Errorf("the error shows a credential: %v", err)
		}
	}
}

func base64Of(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

// longSecret is too long for the name of a file.
var longSecret = strings.Repeat("hunter2Key", 40)

func TestLoadConfig_hidesAKubeconfigInPlaceOfItsPath(t *testing.T) {
	yaml := strings.ReplaceAll(kubeconfigText, "secret", "hunter2")
	for name, contents := range map[string]string{
		"YAML":         yaml,
		"YAML, a line": strings.ReplaceAll(yaml, "\n", " "),
		"YAML, long":   strings.ReplaceAll(yaml, "hunter2", longSecret),
		"JSON":         `{"users":[{"name":"u","user":{"token":"hunter2"}}]}`,
		"base64":       base64Of("users: [{name: u, user: {token: " + longSecret[:42] + "}}]"),
		"base64, long": base64Of("users: [{name: u, user: {token: " + longSecret + "}}]"),
	} {
		t.Run(name, func(t *testing.T) {
			home := isolate(t)
			_, _, err := LoadConfig(ConfigOptions{Kubeconfig: contents})
			expectNoCredential(t, err, "kubeconfig (must be the path of a file")

			t.Setenv("KUBECONFIG", contents)
			_, _, err = LoadConfig(ConfigOptions{})
			expectNoCredential(t, err, "$KUBECONFIG (must be the path of a file")

			// The variable does not matter if a file is named.
			path := write(t, filepath.Join(home, "config"), kubeconfigText)
			_, _, err = LoadConfig(ConfigOptions{Kubeconfig: path, Context: "three"})
			expectNoCredential(t, err, `context "three" does not exist`)
		})
	}
}

func TestLoadConfig_stillShowsAMistypedPath(t *testing.T) {
	home := isolate(t)
	for _, name := range []string{
		"my config", `"config"`, "config\n", "配置", strings.Repeat("0a", 64), strings.Repeat("deep/", 40) + "x",
	} {
		path := filepath.Join(home, name)
		_, _, err := LoadConfig(ConfigOptions{Kubeconfig: path})
		expectNoCredential(t, err, path)

		t.Setenv("KUBECONFIG", path)
		_, _, err = LoadConfig(ConfigOptions{})
		expectNoCredential(t, err, path)
	}
}

func TestLoadConfig_reportsAMissingFileInATestsFolder(t *testing.T) {
	// T.TempDir uses up to 64 characters of the test's name, and up to 10 digits.
	folder := "Test" + strings.Repeat("x", 60) + "1234567890"
	path := filepath.Join(isolate(t), folder, "001", "config")

	_, _, err := LoadConfig(ConfigOptions{Kubeconfig: path})
	expectNoCredential(t, err, path)
	if !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%v is not os.ErrNotExist", err)
	}
}

func TestLoadConfig_hidesWrappedBase64(t *testing.T) {
	// The command base64 wraps after 57 bytes, which make 76 characters. A shell
	// may replace the newlines with spaces.
	line := base64Of(("apiVersion: v1 " + longSecret)[:57])
	isolate(t)
	for _, separator := range []string{"\n", " "} {
		_, _, err := LoadConfig(ConfigOptions{Kubeconfig: line + separator + line})
		expectNoCredential(t, err, "kubeconfig (must be the path of a file")
	}
}

func TestLoadConfig_blamesContentsForNoOtherError(t *testing.T) {
	home := isolate(t)
	path := write(t, filepath.Join(home, "config"), kubeconfigText)
	for _, stray := range []string{" other", " /other", "users: []"} {
		t.Setenv("KUBECONFIG", path+string(filepath.ListSeparator)+stray)
		_, _, err := LoadConfig(ConfigOptions{Context: "three"})
		expectNoCredential(t, err, `context "three" does not exist`)
	}

	// For a duplicate name, client-go quotes all users with their tokens.
	write(t, path, "users: [{name: u, user: {token: "+longSecret+"}}, {name: u}]")
	_, _, err := LoadConfig(ConfigOptions{Kubeconfig: path})
	expectNoCredential(t, err, `duplicate name "u"`)
	if strings.Contains(err.Error(), "must be the path") {
		t.Errorf("the error blames a path: %v", err)
	}
}

func TestLoadConfigAndNew_hideAKeyOrTokenInPlaceOfItsPath(t *testing.T) {
	const pem = "-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----"
	const want = "must be the path of a file"
	home := isolate(t)
	certificate := write(t, filepath.Join(home, "certificate"), "x")

	for _, contents := range []string{
		pem, base64Of(longSecret), "hunter2." + longSecret, "eyJhbGciOiJIUzI1NiJ9.e30.hunter2",
	} {
		for _, user := range []string{"client-certificate: certificate, client-key: ", "tokenFile: "} {
			text := strings.ReplaceAll(kubeconfigText, "token: secret", user+strconv.Quote(contents))
			_, _, err := LoadConfig(ConfigOptions{Kubeconfig: write(t, filepath.Join(home, "config"), text)})
			expectNoCredential(t, err, want)
		}

		for _, config := range []*rest.Config{
			{CertFile: certificate, KeyFile: contents},
			{BearerTokenFile: contents},
		} {
			config.Host = "https://server.test"
			_, err := New(config, Options{})
			expectNoCredential(t, err, want)
		}
	}
}

func TestNew_hidesTheLoginOfAnInvalidAddress(t *testing.T) {
	for _, host := range []string{
		"https://ann:hunter2@server.test:x",
		"ann:hunter2@server.test/a/b",
		"https://ann:hunter2/#@?%@server.test",
	} {
		_, err := New(&rest.Config{Host: host}, Options{})
		expectNoCredential(t, err, "REDACTED@server.test")
	}
}

func TestNew_copiesTheConfiguration(t *testing.T) {
	config := &rest.Config{Host: "https://server.test", Timeout: time.Second}
	client, err := New(config, Options{})
	if err != nil {
		t.Fatal(err)
	}

	config.Host = "https://elsewhere.test"
	client.Config().Host = "https://elsewhere.test"
	if got := client.Config().Host; got != "https://server.test" {
		t.Errorf("the host is %s after the configuration changed", got)
	}
}

func TestConfig_keepsTheTimeoutForOtherClients(t *testing.T) {
	config := &rest.Config{Host: "https://server.test", Timeout: time.Second}
	client, err := New(config, Options{ResponseTimeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}

	if got := client.Config().Timeout; got != config.Timeout {
		t.Errorf("the timeout is %v; want %v", got, config.Timeout)
	}
	if client.HTTP().Timeout != 0 {
		t.Error("the http.Client has a timeout, which would cut watches")
	}
}
