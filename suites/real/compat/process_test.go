//go:build unix

package compat

import (
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/cert"

	"github.com/gocampus/hark/internal/testing/rig"
)

// process is a running program.
type process struct {
	*os.Process
	kill func() // also waits
}

// launch starts a program until the test ends, and waits until it listens.
func launch(t *testing.T, address, program string, args ...string) process {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	rig.Must(t, err)
	defer log.Close()
	cmd := exec.Command(program, args...)
	cmd.Stdout, cmd.Stderr = log, log
	rig.Must(t, cmd.Start())
	p := process{cmd.Process, sync.OnceFunc(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })}
	t.Cleanup(p.kill)
	if !eventually(time.Minute, func() bool { return listens(address) }) {
		output, _ := os.ReadFile(log.Name())
		t.Fatalf("%s does not listen on %s:\n%s", program, address, output)
	}
	return p
}

func listens(address string) bool {
	conn, err := net.Dial("tcp", address)
	return err == nil && conn.Close() == nil
}

var ports atomic.Int32

// freeAddress returns a port below those of outgoing connections, so it stays free during a restart.
func freeAddress() string {
	for {
		if address := fmt.Sprint("127.0.0.1:", 10000+os.Getpid()%200*100+int(ports.Add(1))); !listens(address) {
			return address
		}
	}
}

// server is a kube-apiserver.
type server struct {
	process
	t               *testing.T // its processes end with this test
	folder, version string
	address, etcd   string
	pem             string // a file with the certificate and the key
	token           string // of an administrator
	stalls          *stalls
}

// startCluster starts etcd and the kube-apiserver of a folder.
func startCluster(t *testing.T, folder string) *server {
	certificate, key, err := cert.GenerateSelfSignedCertKey("127.0.0.1", nil, nil)
	rig.Must(t, err)
	version, err := exec.Command(filepath.Join(folder, "kube-apiserver"), "--version").Output()
	rig.Must(t, err)
	s := &server{
		t: t, version: strings.TrimSpace(strings.TrimPrefix(string(version), "Kubernetes v")),
		address: freeAddress(), etcd: freeAddress(), token: rand.Text(),
		pem: write(t, filepath.Join(t.TempDir(), "tls.pem"), string(certificate)+string(key)),
	}
	etcd, err := exec.LookPath(filepath.Join(folder, "etcd"))
	if err != nil {
		etcd = "etcd"
	}
	peer := "http://" + freeAddress()
	launch(t, s.etcd, etcd, "--data-dir="+t.TempDir(), "--unsafe-no-fsync",
		"--listen-client-urls=http://"+s.etcd, "--advertise-client-urls=http://"+s.etcd,
		"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer, "--initial-cluster=default="+peer)
	s.start(folder)
	s.stalls = measureStalls(t, s.config())
	return s
}

// start starts the kube-apiserver of a folder, and waits until it is ready.
func (s *server) start(folder string) {
	host, port, _ := strings.Cut(s.address, ":")
	s.folder = folder
	s.process = launch(s.t, s.address, filepath.Join(folder, "kube-apiserver"),
		"--bind-address="+host, "--secure-port="+port, "--etcd-servers=http://"+s.etcd,
		"--tls-cert-file="+s.pem, "--tls-private-key-file="+s.pem, "--authorization-mode=RBAC",
		"--token-auth-file="+write(s.t, filepath.Join(s.t.TempDir(), "tokens"), s.token+",admin,admin,system:masters"),
		"--service-account-issuer=https://compat.test", "--service-account-key-file="+s.pem, "--service-account-signing-key-file="+s.pem,
		"--advertise-address=192.0.2.1", "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24")
	api := kubernetes.NewForConfigOrDie(s.config()).RESTClient()
	var err error
	eventually(3*time.Minute, func() bool {
		err = api.Get().AbsPath("/readyz").Do(s.t.Context()).Error()
		return err == nil
	})
	rig.Must(s.t, err)
}

// second starts another server with the same etcd.
func (s *server) second(t *testing.T) *server {
	other := *s
	other.t, other.address = t, freeAddress()
	other.start(s.folder)
	return &other
}

// config has client-go's dialer, set explicitly: clients without one share their connections.
func (s *server) config() *rest.Config {
	return &rest.Config{
		Host: "https://" + s.address, BearerToken: s.token, QPS: -1, CAFile: s.pem,
		Dial: (&net.Dialer{Timeout: 30 * time.Second, KeepAlive: 30 * time.Second}).DialContext,
	}
}

// haproxy puts a haproxy with Debian's time limits before the server. It does not retry connections, because each
// request to a dead server would then take 3 s, and luck would decide how much of that is left at the failover.
func (w *world) haproxy(mode, bind string, servers ...string) {
	address := freeAddress()
	config := fmt.Sprintf(`global
	maxconn 400
listen api
	timeout connect 5s
	timeout client 50s
	timeout server 50s
	retries 0
	mode %s
	bind %s %s
`, mode, address, bind)
	for i, s := range servers {
		config += fmt.Sprintf("\tserver api%d %s\n", i, s)
	}
	launch(w.t, address, "haproxy", "-db", "-f", write(w.t, filepath.Join(w.t.TempDir(), "haproxy.cfg"), config))
	w.config.Host = "https://" + address
}

// nginx puts an nginx before the server.
func (w *world) nginx(s *server, listen, prefix, settings string) {
	address, dir := freeAddress(), w.t.TempDir()
	config := fmt.Sprintf(`daemon off; master_process off; pid pid; events {}
http {
	access_log off;
	client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
	server {
		listen %s ssl %s; ssl_certificate %q; ssl_certificate_key %[3]q;
		location %s/ { proxy_pass https://%s/; %s }
	}
}`, address, listen, s.pem, prefix, s.address, settings)
	launch(w.t, address, "nginx", "-e", "stderr", "-p", dir, "-c", write(w.t, filepath.Join(dir, "nginx.conf"), config))
	w.config.Host = "https://" + address + prefix
}

func (w *world) kubectlProxy(s *server) {
	address := freeAddress()
	_, port, _ := strings.Cut(address, ":")
	launch(w.t, address, "kubectl", "proxy", "--port="+port, "--kubeconfig="+os.DevNull,
		"--server="+w.config.Host, "--token="+s.token, "--certificate-authority="+s.pem)
	w.config = &rest.Config{Host: "http://" + address, Dial: w.config.Dial}
}
