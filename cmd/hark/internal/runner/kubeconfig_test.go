package runner

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/cert"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/cmd/hark/internal/process"
	"github.com/gocampus/hark/internal/testing/logtest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

// authorities returns two unrelated certificate authorities.
var authorities = sync.OnceValues(func() (a, b []byte) {
	a, _, _ = cert.GenerateSelfSignedCertKey("a", nil, nil)
	b, _, _ = cert.GenerateSelfSignedCertKey("b", nil, nil)
	return a, b
})

// sharing is a Runner that shares its connection, in virtual time.
type sharing struct {
	t          *testing.T
	runner     *Runner
	connection *connect.Flags
	stderr     *logtest.Buffer
	file       hook.Kubeconfig // of a program that is running; nil in a dry run
	path       string          // the program's kubeconfig; "" in a dry run
}

// share starts to share a connection with the first of authorities and a token.
func share(t *testing.T, flags Flags, token string) *sharing {
	s := &sharing{t: t, stderr: &logtest.Buffer{}}
	env := cmdutil.NewEnv(cmdutil.Process{Err: s.stderr, Getenv: func(string) string { return "" }})
	s.runner = &Runner{env: env, flags: &flags}
	s.connection = &connect.Flags{Env: env, Kubeconfig: filepath.Join(t.TempDir(), "config")}

	ca, _ := authorities()
	s.logIn(ca, token)
	_, _, err := s.connection.Config()
	rig.Must(t, err)
	stop, err := s.runner.ShareConnection(s.connection, "default")
	rig.Must(t, err)
	t.Cleanup(func() {
		stop()
		rig.Must(t, process.RemoveTempDir(env.TempDir))
	})

	if !flags.DryRun {
		s.file, s.path = s.acquire()
	}
	s.awaitPoll()
	return s
}

// acquire returns the kubeconfig for another run, and its path.
func (s *sharing) acquire() (hook.Kubeconfig, string) {
	file := must.Get(s.runner.kubeconfigs.Acquire("default"))
	return file, strings.TrimPrefix(file.Env()[0], "KUBECONFIG=")
}

// logIn overwrites the user's kubeconfig, and waits until the Runner has seen that.
func (s *sharing) logIn(ca []byte, token string) {
	s.writeUserKubeconfig(&api.Cluster{CertificateAuthorityData: ca}, token)
	s.awaitPoll()
}

func (s *sharing) writeUserKubeconfig(cluster *api.Cluster, token string) {
	cluster.Server = "https://server.test"
	path := s.connection.Kubeconfig
	rig.Must(s.t, clientcmd.WriteToFile(api.Config{
		CurrentContext: "c",
		Contexts:       map[string]*api.Context{"c": {Cluster: "c", AuthInfo: "u"}},
		Clusters:       map[string]*api.Cluster{"c": cluster},
		AuthInfos:      map[string]*api.AuthInfo{"u": {Token: token}},
	}, path))
	rig.Must(s.t, os.Chtimes(path, time.Now(), time.Now())) // the real clock may not have moved
}

func (s *sharing) awaitPoll() {
	time.Sleep(time.Second)
	synctest.Wait()
}

// expectToken checks the token in the program's kubeconfig.
func (s *sharing) expectToken(want string) {
	s.t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", s.path)
	rig.Must(s.t, err)
	if config.BearerToken != want {
		s.t.Errorf("the program has the token %.20q; want %.20q", config.BearerToken, want)
	}
}

func TestShareConnection_passesOnOnlyLoginsOfTheSameCluster(t *testing.T) {
	a, b := authorities()
	type step struct {
		ca          []byte
		token, want string
	}
	for name, steps := range map[string][]step{
		"new token":       {{a, "two", "two"}},
		"logout":          {{a, "", "one"}, {a, "two", "two"}},
		"another cluster": {{b, "other", "one"}, {b, "other again", "one"}, {a, "two", "two"}},
		"rotation":        {{slices.Concat(a, b), "two", "two"}, {b, "three", "three"}},
		"rotation while logged out": {
			{slices.Concat(a, b), "", "one"}, {b, "two", "two"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := share(t, Flags{}, "one")
				for _, step := range steps {
					s.logIn(step.ca, step.token)
					s.expectToken(step.want)
				}
			})
		})
	}
}

func TestShareConnection_notesARotationWithinTheFileOfTheCA(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := authorities()
		s := share(t, Flags{}, "one")
		file := filepath.Join(t.TempDir(), "ca.crt")
		rig.Must(t, os.WriteFile(file, a, 0o600))
		s.writeUserKubeconfig(&api.Cluster{CertificateAuthority: file}, "one")

		// The first poll finds the name of the file, and the second looks at the file.
		s.awaitPoll()
		s.awaitPoll()

		// Only the file ever lists both, and the kubeconfig does not change meanwhile.
		before := must.Get(os.Stat(s.path))
		rig.Must(t, os.WriteFile(file, slices.Concat(a, b), 0o600))
		rig.Must(t, os.Chtimes(file, time.Now(), time.Now()))
		s.awaitPoll()
		if after := must.Get(os.Stat(s.path)); !os.SameFile(before, after) {
			t.Error("the program's kubeconfig was replaced, although it only names the file")
		}

		rig.Must(t, os.Remove(file))
		s.logIn(b, "two")
		s.expectToken("two")
	})
}

func TestShareConnection_keepsALoginThatCameAfterTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, _ := authorities()
		s := share(t, Flags{}, "")
		s.logIn(ca, "one")
		s.logIn(ca, "")
		s.expectToken("one")
	})
}

func TestShareConnection_notesARotationInADryRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := authorities()
		s := share(t, Flags{DryRun: true}, "one")
		s.logIn(slices.Concat(a, b), "one")
		if !s.connection.AcceptCA(&rest.Config{CAData: b}) {
			t.Error("the new CA is refused")
		}
	})
}

func TestShareConnection_restoresTheFileWithinASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, _ := authorities()
		s := share(t, Flags{}, "one")
		s.logIn(ca, "two")

		rig.Must(t, os.Remove(s.path))
		s.awaitPoll()
		s.expectToken("two")
	})
}

func TestShareConnection_leavesAFileThatTheProgramHasEdited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := share(t, Flags{}, "one")
		edited := strings.Replace(string(must.Get(os.ReadFile(s.path))), "token: one", "token: own", 1)
		rig.Must(t, os.Remove(s.path))
		rig.Must(t, os.WriteFile(s.path, []byte(edited), 0o600))

		s.awaitPoll()
		rig.Must(t, s.file.Restore())
		s.expectToken("own")
	})
}

// setNamespace does what "kubectl config set-context --current" does.
func setNamespace(t *testing.T, path, namespace string) {
	config := must.Get(clientcmd.LoadFromFile(path))
	rig.Must(t, clientcmd.WriteToFile(*withNamespace(config, namespace), path))
}

func namespaceIn(path string) string {
	config := must.Get(clientcmd.LoadFromFile(path))
	return config.Contexts[config.CurrentContext].Namespace
}

func TestShareConnection_keepsTheEditOfARunToThatRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, _ := authorities()
		s := share(t, Flags{}, "one")
		_, concurrent := s.acquire()
		setNamespace(t, s.path, "edited")

		s.logIn(ca, "two")
		time.Sleep(2 * time.Hour)
		s.expectToken("two")
		rig.WantEqual(t, namespaceIn(s.path), "edited")
		rig.WantEqual(t, namespaceIn(concurrent), "default")

		s.file.Release()
		_, later := s.acquire()
		rig.WantEqual(t, namespaceIn(later), "default")
	})
}

func TestShareConnection_keepsAFileForAJobButLetsNonePileUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, _ := authorities()
		s := share(t, Flags{}, "one")
		s.file.Release()
		s.logIn(ca, "two")
		s.expectToken("two")

		for i := range 10 {
			file, path := s.acquire()
			if i%2 == 1 {
				setNamespace(t, path, "edited")
			}
			file.Release()
		}
		rig.WantEqual(t, len(must.Get(os.ReadDir(filepath.Dir(s.path)))), 1)
	})
}
