package root

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/gocampus/hark/harktest"
)

// These are the contents of files, which a user may give in place of a path.
var (
	keyContents        = "-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----"
	kubeconfigContents = []string{
		"users:\n- name: u\n  user:\n    token: hunter2",
		`{"users":[{"name":"u","user":{"token":"hunter2"}}]}`,
		"users: [{name: u, user: {token: " + strings.Repeat("hunter2", 50) + "}}]",
	}
)

// expectNoCredential checks that a command has printed want, and not hunter2.
func expectNoCredential(t *testing.T, got invocation, want string) {
	t.Helper()
	if all := got.String(); !strings.Contains(all, want) || strings.Contains(all, "hunter2") {
		t.Errorf("want %q and no credential in\n%s", want, all)
	}
}

func TestErrors_hideAKubeconfigInPlaceOfItsPath(t *testing.T) {
	for lang, want := range map[string]string{"en": "must be the path of a file", "zh": "应为文件的路径"} {
		for _, contents := range kubeconfigContents {
			home(t)
			got := run(t.Context(), nil, "hark", "watch", "pods", "--lang", lang, "--kubeconfig", contents)
			expectNoCredential(t, got, want)

			t.Setenv("KUBECONFIG", contents)
			got = run(t.Context(), nil, "hark", "watch", "pods", "--lang", lang)
			expectNoCredential(t, got, want)
			expectNoCredential(t, got, "$KUBECONFIG")
		}
	}
}

func TestErrors_hideAKeyInPlaceOfItsPath(t *testing.T) {
	certificate := filepath.Join(home(t), "certificate")
	write(t, certificate, "x")
	watch := []string{"hark", "watch", "pods", "-s", "https://server.test", "--client-certificate", certificate}

	for _, flag := range []string{"--client-key", "--client-certificate", "--certificate-authority"} {
		for _, contents := range append([]string{keyContents}, kubeconfigContents...) {
			got := run(t.Context(), nil, slices.Concat(watch, []string{flag, contents})...)
			expectNoCredential(t, got, "must be the path of a file")
		}
	}
}

// Without a certificate, client-go ignores the key, so there is no error.
func TestManifest_hidesAKeyInPlaceOfItsPath(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	got := run(t.Context(), nil, "hark", "manifest", "--kubeconfig", c.kubeconfig,
		"--client-key", keyContents, "cm", "--image", "i", "--", "./x")
	expectNoCredential(t, got, "kind: Deployment")
	expectNoCredential(t, got, "--client-key PATH")
}

func TestManifest_hidesAScriptInPlaceOfItsPath(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	got := run(t.Context(), nil, "hark", "manifest", "--kubeconfig", c.kubeconfig,
		"--script", "#!/bin/sh\nTOKEN=hunter2", "cm", "--image", "i", "--", "./x")
	expectNoCredential(t, got, "--script must be the path of a file")
}

func TestErrors_hideTheLoginInAnAddress(t *testing.T) {
	home(t)
	address := "127.0.0.1:" + closedPort(t)

	for args, want := range map[string]string{
		"watch pods -s ann:hunter2@" + address:        "the server " + address + " was refused",
		"watch pods -s hunter2@" + address:            "the server " + address + " was refused",
		"watch pods -s " + address + "?token=hunter2": "the server " + address + " was refused",
		"watch pods -s https://ann:hunter2@server:x":  "https://REDACTED@server:x",
		"inspect ann:hunter2@dashboard:x":             "REDACTED@dashboard:x",
		"inspect http://dashboard:x/#token=hunter2":   "http://dashboard:x/",
	} {
		got := run(t.Context(), nil, strings.Fields("hark "+args)...)
		expectNoCredential(t, got, want)
	}
}

func TestHints_repeatNoCommandLineWithACredential(t *testing.T) {
	home(t)
	hintFor := func(flags ...string) invocation {
		return run(t.Context(), nil, slices.Concat([]string{"hark", "run", "pods"}, flags, []string{"./x"})...)
	}

	for _, flags := range [][]string{
		{"--token", "hunter2"},
		{"-shttps://ann:hunter2@a"},
		{"--server=ann:hunter2@a"},
		{"--proxy-url", "http://ann:hunter2@a"},
		{"--client-key", keyContents},
		{"--kubeconfig", "token:", "hunter2"}, // contents without quotes
	} {
		expectNoCredential(t, hintFor(flags...), "-- CMD")
	}

	got := hintFor("-s", "https://a", "--kubeconfig", "", "--as", "ann@a")
	expectNoCredential(t, got, "try: hark run pods -s https://a --kubeconfig '' --as ann@a -- ./x\n")
}

func TestRun_hidesTheLoginOfTheServerInAStateFile(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	path := filepath.Join(t.TempDir(), "state")
	withLogin := func(login string) string {
		return strings.Replace(c.Config().Host, "://", "://"+login+"@", 1)
	}
	runOn := func(server string) invocation {
		return run(t.Context(), nil, "hark", "run", "cm", "--kubeconfig", c.kubeconfig, "-s", server,
			"--state", path, "--once", "--", os.Args[0])
	}

	expectNoCredential(t, runOn(withLogin("ann:hunter2")), "exit 0")
	saved := read(t, path)
	if strings.Contains(saved, "hunter2") || !strings.Contains(saved, withLogin("REDACTED")) {
		t.Errorf("the state is %s; want the address without its login", saved)
	}

	// A file that has the login opens too, also after a new password, and loses it.
	write(t, path, strings.Replace(saved, "REDACTED", "ann:hunter2", 1))
	expectNoCredential(t, runOn(withLogin("ann:hunter3")), "exit 0")
	if again := read(t, path); again != saved {
		t.Errorf("the state is %s; want %s", again, saved)
	}

	expectNoCredential(t, runOn(c.Config().Host), `cluster "`+withLogin("REDACTED")+`", not`)
}
