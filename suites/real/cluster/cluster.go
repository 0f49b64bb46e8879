package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
)

const (
	// timeout limits each step of starting or stopping, but not the build.
	timeout = 2 * time.Minute

	// logTailBytes is how much of the log the error of a failed start quotes.
	logTailBytes = 8192
)

// Options configures a Cluster. With the zero value, only etcd and
// kube-apiserver run.
type Options struct {
	// Build configures the build of missing binaries.
	Build BuildOptions
	// Servers is a directory with a kube-apiserver and an etcd to run instead
	// of the built ones. If it is set and Nodes is 0, nothing is built.
	Servers string
	// Nodes is the number of nodes, which kwok simulates. If it is positive,
	// kube-scheduler and kube-controller-manager run too.
	Nodes int
	// APIServerArgs override the flags of kube-apiserver. Each has the form
	// --name=value.
	APIServerArgs []string
}

// binaries returns the programs that must be built for these options.
func (o Options) binaries() []binary {
	switch {
	case o.Nodes > 0:
		return allBinaries
	case o.Servers != "":
		return nil
	}
	return serverBinaries
}

// Cluster is a running control plane. Its methods are not safe for concurrent use.
type Cluster struct {
	// The processes.
	plane       envtest.ControlPlane // etcd and kube-apiserver
	controllers []*exec.Cmd          // controller manager, scheduler and kwok, if there are nodes

	// Their files.
	dir string   // holds the certificates, the kubeconfig and the log
	log *os.File // shared by all processes

	// The administrator's access.
	admin  *rest.Config
	client *kubernetes.Clientset
}

// Start is like New, but fails the test on an error, and closes the cluster
// when the test ends.
func Start(t testing.TB, o Options) *Cluster {
	t.Helper()
	c, err := New(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// New builds the missing binaries, and starts a control plane. It returns when
// the API server is ready and the nodes accept pods. If the start fails, the
// error quotes the end of the servers' log.
func New(ctx context.Context, o Options) (*Cluster, error) {
	bin, err := build(ctx, o.Build, o.binaries())
	if err != nil {
		return nil, err
	}

	c := &Cluster{}
	c.dir, err = os.MkdirTemp("", "hark-cluster-")
	if err != nil {
		return nil, err
	}
	c.log, err = os.Create(c.LogPath())
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(c.dir))
	}

	if err := c.start(ctx, bin, o); err != nil {
		// Read the log first, because Close removes it. If the log cannot be
		// read, the error just quotes nothing.
		log, _ := os.ReadFile(c.LogPath())
		tail := log[max(0, len(log)-logTailBytes):]
		return nil, errors.Join(fmt.Errorf("cluster: %w\n%s", err, tail), c.Close())
	}
	return c, nil
}

// start starts all processes. bin is the directory of the built programs.
func (c *Cluster) start(ctx context.Context, bin string, o Options) error {
	if err := c.startServers(cmp.Or(o.Servers, bin), o.APIServerArgs); err != nil {
		return err
	}
	if err := c.connectAsAdmin(ctx); err != nil {
		return err
	}
	if o.Nodes > 0 {
		return c.startControllersAndNodes(ctx, bin, o.Nodes)
	}
	return nil
}

// startServers starts etcd and kube-apiserver from the directory bin. args are
// the Options.APIServerArgs.
func (c *Cluster) startServers(bin string, args []string) error {
	c.plane.Etcd = &envtest.Etcd{
		Path:         filepath.Join(bin, etcdBinary.name),
		Err:          c.log,
		StartTimeout: timeout,
		StopTimeout:  timeout,
	}
	c.plane.APIServer = &envtest.APIServer{
		Path:         filepath.Join(bin, apiserverBinary.name),
		Err:          c.log,
		StartTimeout: timeout,
		StopTimeout:  timeout,
		CertDir:      c.dir, // so that a restart keeps the certificates
	}

	// By default the server advertises the address of the machine's default
	// route, and fails if there is none. A loopback address is not valid as an
	// endpoint of the Service "kubernetes", so the second flag turns those
	// endpoints off. The third makes a stopping server end its open watches,
	// which would otherwise delay the shutdown.
	flags := c.plane.APIServer.Configure().
		Set("advertise-address", "127.0.0.1").
		Set("endpoint-reconciler-type", "none").
		Set("shutdown-watch-termination-grace-period", "2s")
	for _, arg := range args {
		name, value, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		flags.Set(name, value)
	}
	return c.plane.Start()
}

// connectAsAdmin creates the administrator's client and kubeconfig file, and
// waits until the API server is ready.
func (c *Cluster) connectAsAdmin(ctx context.Context) error {
	kubeconfig, err := c.Kubeconfig("admin", "system:masters")
	if err != nil {
		return err
	}

	c.admin, err = clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return err
	}
	c.admin.QPS = -1 // no rate limit
	c.admin.Host = strings.TrimSuffix(c.admin.Host, "/")

	c.client, err = kubernetes.NewForConfig(c.admin)
	if err != nil {
		return err
	}

	if err := os.WriteFile(c.KubeconfigPath(), kubeconfig, 0o600); err != nil {
		return err
	}
	return poll(ctx, c.checkReady)
}

// checkReady returns an error unless the API server is ready and has created
// the default namespace.
func (c *Cluster) checkReady(ctx context.Context) error {
	return errors.Join(
		c.client.RESTClient().Get().AbsPath("/readyz").Do(ctx).Error(),
		c.client.RESTClient().Get().AbsPath("/api/v1/namespaces/default").Do(ctx).Error())
}

// poll calls check until it returns nil. If the timeout passes or ctx ends
// first, the error includes the last result of check.
func poll(ctx context.Context, check func(context.Context) error) error {
	const (
		interval  = 50 * time.Millisecond
		immediate = true // do not wait before the first check
	)

	var last error
	passes := func(ctx context.Context) (bool, error) {
		last = check(ctx)
		return last == nil, nil
	}
	err := wait.PollUntilContextTimeout(ctx, interval, timeout, immediate, passes)
	return errors.Join(err, last)
}

// Config returns a new configuration for the administrator, without rate limits.
func (c *Cluster) Config() *rest.Config { return rest.CopyConfig(c.admin) }

// KubeconfigPath returns the administrator's kubeconfig file, which exists
// until Close.
func (c *Cluster) KubeconfigPath() string { return filepath.Join(c.dir, "kubeconfig") }

// LogPath returns the log file of the servers, which exists until Close.
func (c *Cluster) LogPath() string { return filepath.Join(c.dir, "log") }

// Kubeconfig issues a client certificate for a user in the given groups, and
// returns a kubeconfig with it. The user has only the permissions that RBAC
// grants to that name and those groups. It fails if no certificate can be
// issued.
func (c *Cluster) Kubeconfig(name string, groups ...string) ([]byte, error) {
	user, err := c.plane.AddUser(envtest.User{Name: name, Groups: groups}, &rest.Config{})
	if err != nil {
		return nil, err
	}
	return user.KubeConfig()
}

// RestartAPIServer restarts the API server with the same port, store and
// certificates. Watches from older versions then get 410 Gone. It fails if the
// server does not become ready.
func (c *Cluster) RestartAPIServer(ctx context.Context) error {
	if err := c.plane.APIServer.Stop(); err != nil {
		return err
	}
	if err := c.plane.APIServer.Start(); err != nil {
		return err
	}
	return poll(ctx, c.checkReady)
}

// Close stops all processes of the control plane and removes their files. It
// attempts every step even if one fails, and returns the errors joined.
func (c *Cluster) Close() error {
	for _, cmd := range c.controllers {
		_ = cmd.Process.Kill() // fails only if the process has already ended
		_ = cmd.Wait()         // reports the kill as an error
	}
	return errors.Join(c.plane.Stop(), c.log.Close(), os.RemoveAll(c.dir))
}
