//go:build unix

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/gocampus/hark/internal/testing/rig"
)

// TestReal has three stages. The situations of a stage run at once, because they mostly wait.
func TestReal(t *testing.T) {
	servers := startServers(t)
	oldest, newest := servers[0], servers[len(servers)-1]
	t.Run("steady", func(t *testing.T) {
		for _, s := range servers {
			s.run(t, serverRows()...)
		}
		newest.run(t, credentialRows(newest)...)
		for _, s := range servers {
			s.run(t, idleRows(s)...)
		}
		newest.run(t, frozenBackend(newest, newest.second(t)))
		oldest.run(t, killedBackend(oldest, oldest.second(t)))
	})
	t.Run("restart", func(t *testing.T) {
		for _, s := range servers {
			s.run(t, replacement("restart", s, s.folder))
		}
	})
	t.Run("upgrade", func(t *testing.T) {
		if len(servers) > 1 {
			oldest.run(t, replacement("upgrade to "+servers[1].version+" under a running watch", oldest, servers[1].folder))
		}
	})
}

// TestDropIn runs client-go's program with the informer of clientgo, on real servers.
func TestDropIn(t *testing.T) {
	servers := startServers(t)
	t.Run("steady", func(t *testing.T) {
		for _, s := range servers {
			s.run(t, withDropIn(serverRows()...)...)
		}
	})
	t.Run("restart", func(t *testing.T) {
		for _, s := range servers {
			s.run(t, withDropIn(replacement("restart", s, s.folder))...)
		}
	})
}

// startServers starts the servers of HARK_COMPAT_SERVERS. Without any, or with
// -short, it skips the test.
func startServers(t *testing.T) []*server {
	folders := filepath.SplitList(os.Getenv("HARK_COMPAT_SERVERS"))
	if len(folders) == 0 || testing.Short() {
		t.Skip("needs kube-apiserver and etcd: run make compat")
	}

	var servers []*server
	for _, folder := range folders {
		servers = append(servers, startCluster(t, folder))
	}
	return servers
}

func (s *server) run(t *testing.T, rows ...situation) {
	for _, r := range rows {
		r.name = s.version + ": " + r.name
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			row(t, r, func(w *world) {
				w.config = s.config()
				w.stalls = s.stalls
				// After a restart client-go pauses twice, for up to a minute each: before its watch, and before its list.
				w.patience = 3 * time.Minute
				w.compare(s.config())
			})
		})
	}
}

func serverRows() []situation {
	return []situation{
		{name: "direct, with a Lease", healthy: true, lease: true, play: changes(6, 5*time.Second)},
		{name: "a custom resource", healthy: true, kind: widgets},
		{name: "a list of several pages", healthy: true, setup: fill(520), bend: refuse(422).on(streams)},
	}
}

// idleRows wait for longer than the idle limits of Hark and the proxies.
func idleRows(s *server) []situation {
	idle := func(w *world) {
		changes(2, 2*time.Second)(w)
		changes(1, 130*time.Second)(w)
	}
	// nginx's own limit is 60 s, and so is the interval of bookmarks. Luck would decide whose watch is cut.
	const idleLimit = " proxy_read_timeout 50s;"
	return []situation{
		{name: "Events of a quiet namespace", healthy: true, kind: events, play: changes(1, 160*time.Second)},
		{name: "haproxy for TCP, idle", healthy: true, play: idle, setup: func(w *world) { w.haproxy("tcp", "", s.address) }},
		{name: "haproxy for HTTP, idle", healthy: true, play: idle, setup: func(w *world) { w.haproxy("http", "ssl crt "+s.pem, s.address+" ssl verify none") }},
		// With its defaults Debian's nginx holds events back from every client.
		{name: "nginx with defaults", hopeless: true, setup: func(w *world) {
			w.nginx(s, "", "", "")
			w.patience = 100 * time.Second
		}},
		{name: "nginx with HTTP/2 and buffering, idle", healthy: true, play: idle, setup: func(w *world) { w.nginx(s, "http2", "", "proxy_http_version 1.1;"+idleLimit) }},
		{name: "nginx with a path prefix, idle", healthy: true, play: idle, setup: func(w *world) { w.nginx(s, "", "/k8s", "proxy_buffering off;"+idleLimit) }},
		{name: "kubectl proxy", healthy: true, lease: true, play: aMinute, setup: func(w *world) { w.kubectlProxy(s) }},
	}
}

const checked = " check check-ssl verify none inter 5s"

func frozenBackend(s, victim *server) situation {
	return situation{
		name:  "haproxy, one of two servers freezes",
		setup: func(w *world) { w.haproxy("tcp", "", victim.address+checked, s.address+" backup") },
		play: func(w *world) {
			changes(2, 5*time.Second)(w)
			w.awaitChanges()
			time.Sleep(5 * time.Second)
			rig.Must(w.t, victim.Signal(syscall.SIGSTOP))
			w.change()
		},
	}
}

func killedBackend(s, victim *server) situation {
	return situation{
		name: "haproxy, one of two servers is killed", random: true,
		setup: func(w *world) { w.haproxy("tcp", "", victim.address+checked, s.address+" backup") },
		play: func(w *world) {
			changes(2, 15*time.Second)(w)
			w.awaitChanges()
			victim.kill()
			w.change()
		},
	}
}

// replacement kills a server and starts that of a folder in its place.
func replacement(name string, s *server, folder string) situation {
	return situation{name: name, play: func(w *world) {
		changes(2, 3*time.Second)(w)
		w.awaitChanges()
		killed := time.Now()
		s.kill()
		s.start(folder)
		w.outage = time.Since(killed)
		w.changeAfterOutage = len(w.changes)
		w.change()
		w.awaitChanges()
		w.change() // both sides watch again, so this delay is compared as usual
	}}
}

// plugin makes the clients log in by a shell script. It prints the file that login writes.
func (w *world) plugin(before string) {
	w.config.BearerToken = ""
	w.config.ExecProvider = &clientcmdapi.ExecConfig{
		APIVersion: "client.authentication.k8s.io/v1", InteractiveMode: clientcmdapi.NeverExecInteractiveMode,
		Command: "sh", Args: []string{"-c", before + `; cat "$0" 2>/dev/null`, filepath.Join(w.t.TempDir(), "credential")},
	}
}

func (w *world) login(token string, life time.Duration) {
	write(w.t, w.config.ExecProvider.Args[2], fmt.Sprintf(
		`{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","status":{"token":%q,"expirationTimestamp":%q}}`,
		token, time.Now().Add(life).Format(time.RFC3339)))
}

// account returns the token of a new service account. It has only the permissions that client-go needs.
func (w *world) account(s *server, name string) string {
	const rbac = "rbac.authorization.k8s.io/v1"
	w.create("v1", "ServiceAccount", w.namespace, name, "")
	w.create(rbac, "Role", w.namespace, name, `,"rules":[{"apiGroups":[""],"resources":["configmaps"],"verbs":["list","watch"]},
		{"apiGroups":["coordination.k8s.io"],"resources":["leases"],"verbs":["get","create","update"]}]`)
	w.create(rbac, "RoleBinding", w.namespace, name,
		fmt.Sprintf(`,"roleRef":{"kind":"Role","name":%q},"subjects":[{"kind":"ServiceAccount","name":%[1]q}]`, name))
	config := s.config()
	token, err := kubernetes.NewForConfigOrDie(config).CoreV1().ServiceAccounts(w.namespace).
		CreateToken(w.t.Context(), name, &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
	rig.Must(w.t, err)
	config.BearerToken = token.Status.Token
	allowed := kubernetes.NewForConfigOrDie(config).CoreV1().ConfigMaps(w.namespace)
	w.retry(func() error {
		_, err := allowed.List(w.t.Context(), metav1.ListOptions{})
		return err
	})
	return token.Status.Token
}

// credentialRows are the branches of client-go's plugin/pkg/client/auth/exec, and a slow server.
func credentialRows(s *server) []situation {
	plugin := func(before string, life time.Duration) func(*world) {
		return func(w *world) {
			w.plugin(before)
			w.login(s.token, life)
		}
	}
	halfAMinute := changes(6, 5*time.Second)
	return []situation{
		{name: "the least permissions", healthy: true, lease: true, play: halfAMinute, setup: func(w *world) { w.config.BearerToken = w.account(s, "least") }},
		{name: "each request takes 2.5 s", lease: true, bend: delay(2500 * time.Millisecond).on(between(5, 25)), play: changes(7, 5*time.Second)},
		{name: "plugin: takes 20 s", healthy: true, setup: plugin("sleep 20", time.Hour)},
		{name: "plugin: fails once", setup: plugin(`if mkdir "$0-$1" 2>/dev/null; then exit 1; fi`, time.Hour)},
		{name: "plugin: its token is always expired", report: "tilt-dev/tilt#2702", healthy: true, lease: true, play: halfAMinute, setup: plugin(":", -time.Hour)},
		{name: "plugin: its token is revoked", report: "fabric8io/kubernetes-client#2612", lease: true,
			setup: func(w *world) {
				w.plugin(":")
				w.login(w.account(s, "first"), time.Hour)
			},
			play: func(w *world) {
				w.login(w.account(s, "second"), time.Hour)
				rig.Must(w.t, kubernetes.NewForConfigOrDie(s.config()).CoreV1().ServiceAccounts(w.namespace).Delete(w.t.Context(), "first", metav1.DeleteOptions{}))
				halfAMinute(w)
			}},
		{name: "plugin: never answers", hopeless: true, lease: true, setup: func(w *world) {
			w.plugin(`until [ -f "$0" ] || [ ! -d "${0%/*}" ]; do sleep 1; done`)
			w.patience, w.unblock = 10*time.Second, func() { w.login(s.token, time.Hour) }
		}},
	}
}
