package root

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/testenv"
)

// stubPrograms replaces PATH by a folder with programs that hark can find, but
// not run.
func stubPrograms(t *testing.T, names ...string) {
	t.Helper()
	dir := t.TempDir()
	for _, name := range names {
		if runtime.GOOS == "windows" {
			name += ".exe"
		}

		// With a zero byte, hark takes the file for a binary.
		if err := os.WriteFile(filepath.Join(dir, name), []byte{0}, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir)
}

// The command fails before it contacts a server.
func TestRun_refusesProgramsThatCannotStart(t *testing.T) {
	if !testenv.HasPermissionBits(t) {
		t.Skip("needs permission bits to make scripts executable")
	}

	t.Chdir(t.TempDir())
	for name, content := range map[string]string{
		"none.sh":  "echo hi\n",
		"crlf.sh":  "#!/bin/sh\r\necho hi\r\n",
		"other.sh": "#!/opt/none/lua\n",
		"good.sh":  "#!/bin/sh\n",
		"env.sh":   "#!/usr/bin/env none-lua\n",
		"mark.sh":  "\ufeff#!/bin/sh\necho hi\n",
	} {
		if err := os.WriteFile(name, []byte(content), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile("plain.sh", []byte("#!/bin/sh\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, tc := range []struct {
		program []string
		want    string
	}{
		{
			[]string{"./none.sh"},
			"error: ./none.sh has no interpreter: the first line must be #!/bin/bash, or another one\n" +
				"try: bash ./none.sh\n",
		},
		{[]string{"./crlf.sh"}, "error: ./crlf.sh has Windows line ends\ntry: perl -pi -e 's/\\r$//' ./crlf.sh\n"},
		{
			[]string{"./other.sh"},
			"error: ./other.sh needs /opt/none/lua, which does not exist\n" +
				"try: #!/usr/bin/env lua as the first line, or install lua\n",
		},
		{
			[]string{"./env.sh"},
			"error: ./env.sh needs none-lua, which does not exist\n" +
				"try: another program in the first line, or install none-lua\n",
		},
		{
			[]string{"./mark.sh"},
			"error: ./mark.sh begins with a byte order mark, as some editors of Windows write it\n" +
				"try: perl -pi -e 's/^\\xef\\xbb\\xbf//' ./mark.sh\n",
		},
		{[]string{"./plain.sh"}, "./plain.sh\": permission denied\ntry: chmod +x ./plain.sh\n"},
		{[]string{"./missing.sh"}, "./missing.sh: no such file or directory\ntry: ls -l ./missing.sh\n"},
		{[]string{"good.sh"}, "try: ./good.sh, because it is in the current directory\n"},
		{[]string{"echo hi"}, "try: echo hi, without the quotes, or bash -c 'echo hi'\n"},
		{[]string{"echo {name}"}, "try: echo {name}, without the quotes\n"},
		{
			[]string{"sh", "-c", "echo '{name}'"},
			"error: an object's name cannot be put into code, where it could be a command: echo '{name}'\n" +
				"try: \"$HARK_NAME\"",
		},
	} {
		got := run(t.Context(), nil, append([]string{"hark", "run", "pods", "--"}, tc.program...)...)
		if got.code == cmdutil.ExitDone || !strings.Contains(got.err, tc.want) {
			t.Errorf("%q: exit %d; want\n%s\ngot\n%s", tc.program, got.code, tc.want, got.err)
		}
	}
}

func TestProgram_withoutDashesIsAnErrorWithTheRightCommand(t *testing.T) {
	stubPrograms(t, "sh", "ls")
	for typed, want := range map[string]string{
		"run namespaces ./bad.sh":                 "hark run namespaces -- ./bad.sh",
		"run namespaces ./bad.sh {name} a&b":      "hark run namespaces -- ./bad.sh '{name}' 'a&b'",
		"run -n shop pods web sh -c":              "hark run -n shop pods web -- sh -c",
		"run pods ls -la":                         "hark run pods -- ls -la",
		"run pods ./bad.sh --verbose":             "hark run pods -- ./bad.sh --verbose",
		"run pods -l app=web --":                  "hark run pods -l 'app=web' -- ./script.sh",
		"run pod/web":                             "hark run pod/web -- ./script.sh",
		"run":                                     "hark run pods -- ./script.sh",
		"manifest pods --image i:1 ./bad.sh --ab": "hark manifest pods --image i:1 -- ./bad.sh --ab",
	} {
		got := run(t.Context(), nil, append([]string{"hark"}, strings.Fields(typed)...)...)
		if got.code != cmdutil.ExitUsage || !strings.HasSuffix(got.err, "\ntry: "+want+"\n") {
			t.Errorf("%s: %s\nwant try: %s", typed, got, want)
		}
	}
}

// Some kinds, such as Roles, allow any name without / and %, even one that a
// program would take for an option.
func TestRun_parksAnObjectWhoseNameIsAnOption(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	for _, name := range []string{"--all", "good"} {
		c.do(c.Create(t.Context(), &rbacv1.Role{
			Namespace: "default", Name: name,
		}))
	}

	const want = `"--all" is not safe for {name}: `
	for _, args := range []string{"{name}", "-- {name}"} {
		hark := c.run(append([]string{"roles", "--once", "--", program(t, "by-name")},
			strings.Fields(args)...)...)
		hark.exit()
		if all := hark.out.String() + hark.err.String(); !strings.Contains(all, want) ||
			!strings.Contains(all, "good]") {
			t.Errorf("%s: no %q in\n%s", args, want, all)
		}
	}
}

func TestRun_keepsValuesOfSecretsOutOfErrorsOfWhen(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.do(c.Create(t.Context(), &corev1.Secret{
		Namespace: "default", Name: "s",
		StringData: map[string]string{"p": "hunter2"},
	}))

	hark := c.run("secrets", "--once",
		"--when", "timestamp(object.data.p) > timestamp('2020-01-01T00:00:00Z')",
		"--", program(t, "by-name"))
	hark.exit()

	// "aHVudGVyMg" is the Secret's value in base64.
	if said := hark.err.String(); !strings.Contains(said, "--when failed") ||
		strings.Contains(said, "aHVudGVyMg") {
		t.Errorf("said\n%s", said)
	}
}
