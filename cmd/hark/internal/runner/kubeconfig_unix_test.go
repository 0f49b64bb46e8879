//go:build unix

package runner

import (
	"flag"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestShareConnection_writesNewCredentialsAsSoonAsThereIsRoom(t *testing.T) {
	// The limit below would also hit the log of opened files that "go test" has this
	// process write for its cache. A child process has no such log.
	if flag.Lookup("test.testlogfile").Value.String() != "" {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		if output, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, output)
		}
		return
	}

	synctest.Test(t, func(t *testing.T) {
		ca, _ := authorities()
		s := share(t, Flags{}, "one")

		// A limit on the size of files stands in for a full disk. It applies to the whole
		// process, so it is high enough for everything but this token.
		const limit = 1 << 20
		token := strings.Repeat("x", limit)
		s.writeUserKubeconfig(&api.Cluster{CertificateAuthorityData: ca}, token)
		var usual syscall.Rlimit
		rig.Must(t, syscall.Getrlimit(syscall.RLIMIT_FSIZE, &usual))
		rig.Must(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: limit, Max: usual.Max}))
		time.Sleep(2 * time.Second)
		s.awaitPoll()
		rig.Must(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &usual))
		s.expectToken("one")

		s.awaitPoll()
		s.expectToken(token)
		if said := s.stderr.String(); strings.Count(said, "cannot be renewed") != 1 {
			t.Errorf("want one warning:\n%s", said)
		}
		if files := must.Get(os.ReadDir(filepath.Dir(s.path))); len(files) != 1 {
			t.Errorf("the directory has %v; want only the kubeconfig", files)
		}
	})
}

// "kubectl config" creates the directory and the file if they are missing.
func TestShareConnection_takesBackADirectoryOfTheSameUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := share(t, Flags{}, "one")
		s.replaceDirectory()

		s.awaitPoll()
		s.expectToken("one")
		for path, want := range map[string]fs.FileMode{s.path: 0o600, filepath.Dir(s.path): 0o700} {
			if mode := must.Get(os.Stat(path)).Mode().Perm(); mode != want {
				t.Errorf("%s has the mode %v; want %v", path, mode, want)
			}
		}
	})
}

func TestShareConnection_refusesADirectoryOfAnotherUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, _ := authorities()
		s := share(t, Flags{}, "one")

		// Only root could give a directory away, so the test changes who hark believes it is.
		own := s.runner.kubeconfigs.(*kubeconfigPool).dir.first.Sys().(*syscall.Stat_t)
		own.Uid++
		s.replaceDirectory()
		s.logIn(ca, "two")

		if err := s.file.Restore(); err == nil || !strings.Contains(err.Error(), "another user") {
			t.Errorf("the error before a run is %v; want one about another user", err)
		}
		files := must.Get(os.ReadDir(filepath.Dir(s.path)))
		if content := must.Get(os.ReadFile(s.path)); string(content) != "planted" || len(files) != 1 {
			t.Errorf("hark has written into the directory: %v, %s", files, content)
		}

		own.Uid--
		rig.Must(t, os.RemoveAll(filepath.Dir(s.path)))
		rig.Must(t, s.file.Restore())
		s.expectToken("two")
	})
}

// interruptingInfo calls interrupt whenever somebody asks it for the owner.
type interruptingInfo struct {
	fs.FileInfo
	interrupt func()
}

func (i interruptingInfo) Sys() any {
	i.interrupt()
	return i.FileInfo.Sys()
}

func TestKeptDir_isRestoredAlthoughTMPDIRIsEmptiedAgainMeanwhile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "config")
	f := must.Get(keepDir(dir))
	defer f.close()

	// The check of the owner comes between creating the directory and writing to it.
	remove := func() { rig.Must(t, os.RemoveAll(dir)) }
	f.first = interruptingInfo{FileInfo: f.first, interrupt: sync.OnceFunc(remove)}
	remove()

	rig.Must(t, f.write("config", []byte("kept")))
	rig.WantEqual(t, string(must.Get(os.ReadFile(path))), "kept")
}

// replaceDirectory puts a new directory and a new file in the place of hark's.
func (s *sharing) replaceDirectory() {
	rig.Must(s.t, os.RemoveAll(filepath.Dir(s.path)))
	rig.Must(s.t, os.Mkdir(filepath.Dir(s.path), 0o755))
	rig.Must(s.t, os.WriteFile(s.path, []byte("planted"), 0o644))
}
