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

// timeout limits each step of a start or stop, without the build.
const timeout = 2 * time.Minute

// Options configures a Cluster. The zero value gives etcd and kube-apiserver alone.
type Options struct {
	// Build configures the build of missing binaries.
	Build BuildOptions
	// Servers is a directory with another kube-apiserver and etcd. Nothing is built for them.
	Servers string
	// Nodes is the number of kwok nodes. With nodes, the scheduler and the controllers run too.
	Nodes int
	// APIServerArgs override the flags of kube-apiserver. Each has the form --name=value.
	APIServerArgs []string
}

// Cluster is a running control plane. Its methods are not safe for concurrent use.
type Cluster struct {
	plane       envtest.ControlPlane
	dir         string   // certificates, kubeconfig and log
	log         *os.File // of all servers
	admin       *rest.Config
	client      *kubernetes.Clientset
	controllers []*exec.Cmd
}

// Start is New for a test, which fails after an error. The cluster ends with the test.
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

// New builds the missing binaries, and starts a control plane. It returns when the API server is
// ready and the nodes accept pods. The error of a failed start has the end of the servers' log.
func New(ctx context.Context, o Options) (*Cluster, error) {
	wanted := serverBinaries
	if o.Nodes > 0 {
		wanted = allBinaries
	} else if o.Servers != "" {
		wanted = nil
	}
	bin, err := build(ctx, o.Build, wanted)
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
	if err = c.startServers(ctx, cmp.Or(o.Servers, bin), o.APIServerArgs); err == nil && o.Nodes > 0 {
		err = c.startControllersAndNodes(ctx, bin, o.Nodes)
	}
	if err != nil {
		log, _ := os.ReadFile(c.LogPath())
		return nil, errors.Join(fmt.Errorf("cluster: %w\n%s", err, log[max(0, len(log)-8192):]), c.Close())
	}
	return c, nil
}

func (c *Cluster) startServers(ctx context.Context, bin string, args []string) error {
	c.plane.Etcd = &envtest.Etcd{
		Path: filepath.Join(bin, etcdBinary.name), Err: c.log, StartTimeout: timeout, StopTimeout: timeout,
	}
	c.plane.APIServer = &envtest.APIServer{
		Path: filepath.Join(bin, apiserverBinary.name), Err: c.log, StartTimeout: timeout, StopTimeout: timeout,
		CertDir: c.dir, // a restart keeps the certificates
	}
	flags := c.plane.APIServer.Configure().
		Set("advertise-address", "127.0.0.1").Set("endpoint-reconciler-type", "none"). // needs no route
		Set("shutdown-watch-termination-grace-period", "2s")
	for _, arg := range args {
		name, value, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		flags.Set(name, value)
	}
	if err := c.plane.Start(); err != nil {
		return err
	}
	kubeconfig, err := c.Kubeconfig("admin", "system:masters")
	if err != nil {
		return err
	}
	c.admin, err = clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return err
	}
	c.admin.QPS = -1
	c.admin.Host = strings.TrimSuffix(c.admin.Host, "/")
	c.client, err = kubernetes.NewForConfig(c.admin)
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(c.KubeconfigPath(), kubeconfig, 0o600), poll(ctx, c.checkReady))
}

func (c *Cluster) checkReady(ctx context.Context) error {
	return errors.Join(
		c.client.RESTClient().Get().AbsPath("/readyz").Do(ctx).Error(),
		c.client.RESTClient().Get().AbsPath("/api/v1/namespaces/default").Do(ctx).Error())
}

// poll calls check until it returns nil.
func poll(ctx context.Context, check func(context.Context) error) error {
	var last error
	err := wait.PollUntilContextTimeout(ctx, 50*time.Millisecond, timeout, true, func(ctx context.Context) (bool, error) {
		last = check(ctx)
		return last == nil, nil
	})
	return errors.Join(err, last)
}

// Config returns a new configuration for the administrator, without rate limits.
func (c *Cluster) Config() *rest.Config { return rest.CopyConfig(c.admin) }

// KubeconfigPath returns the administrator's kubeconfig file, which exists until Close.
func (c *Cluster) KubeconfigPath() string { return filepath.Join(c.dir, "kubeconfig") }

// LogPath returns the log file of the servers, which exists until Close.
func (c *Cluster) LogPath() string { return filepath.Join(c.dir, "log") }

// Kubeconfig returns a kubeconfig for a user, to whom RBAC applies. It fails if no certificate can
// be issued.
func (c *Cluster) Kubeconfig(name string, groups ...string) ([]byte, error) {
	user, err := c.plane.AddUser(envtest.User{Name: name, Groups: groups}, &rest.Config{})
	if err != nil {
		return nil, err
	}
	return user.KubeConfig()
}

// RestartAPIServer restarts the API server with the same port, store and certificates. Watches from
// older versions then get 410 Gone. It fails if the server does not become ready.
func (c *Cluster) RestartAPIServer(ctx context.Context) error {
	if err := c.plane.APIServer.Stop(); err != nil {
		return err
	}
	if err := c.plane.APIServer.Start(); err != nil {
		return err
	}
	return poll(ctx, c.checkReady)
}

// Close ends the servers and removes their files. It returns the errors of both.
func (c *Cluster) Close() error {
	for _, cmd := range c.controllers {
		_ = cmd.Process.Kill() // fails only if it has ended
		_ = cmd.Wait()
	}
	return errors.Join(c.plane.Stop(), c.log.Close(), os.RemoveAll(c.dir))
}
