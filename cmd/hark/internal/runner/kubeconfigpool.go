package runner

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/cmd/hark/internal/process"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

const (
	// maxIdleKubeconfigs limits the files that no process is known to use.
	maxIdleKubeconfigs = 128

	// discardedAtOnce is how many of them go when that limit is exceeded. They share
	// the cost of one search for their users.
	discardedAtOnce = maxIdleKubeconfigs / 2
)

// kubeconfigPool implements hook.Kubeconfigs. It is safe for concurrent use.
//
// The default namespace of a file is that of its run's object, so that a program
// which names no namespace cannot reach another object of the same name. For --stream,
// see streamNamespace.
//
// A released file stays, and a later run in the same namespace gets it again, unless
// somebody has edited it. It never passes to a run in another namespace, because a
// job that has escaped package process may still read it. Beyond maxIdleKubeconfigs,
// the files that were released first are discarded.
type kubeconfigPool struct {
	env *cmdutil.Env

	// defaultNamespace is for the runs of cluster-scoped objects.
	defaultNamespace string

	mu       sync.Mutex // guards the fields below, and those of the files
	dir      *keptDir
	config   *api.Config // the newest connection, even if it could not be written
	inUse    map[*kubeconfigFile]bool
	idle     []*kubeconfigFile // in the order of their release
	held     []*kubeconfigFile // discarded, but a job was still using them
	isClosed bool
}

// kubeconfigFile implements hook.Kubeconfig.
type kubeconfigFile struct {
	pool *kubeconfigPool
	name string // in the pool's directory
	path string

	namespace string // the default namespace that hark has chosen; it never changes

	// written is the pool's config at the last successful write. The pool
	// replaces its config only by a different one, so the pointers can be compared.
	written *api.Config

	// unedited is what the file holds since that write if the program has never
	// changed it.
	unedited []byte
}

// Acquire implements hook.Kubeconfigs.
func (p *kubeconfigPool) Acquire(namespace string) (hook.Kubeconfig, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	namespace = cmp.Or(namespace, p.defaultNamespace)
	f := p.takeIdle(namespace)
	if f == nil {
		name := rand.Text()
		f = &kubeconfigFile{pool: p, name: name, path: filepath.Join(p.dir.path, name), namespace: namespace}
		if err := f.write(); err != nil {
			return nil, p.explain(err)
		}
	}
	p.inUse[f] = true
	return f, nil
}

// takeIdle takes a file that nobody has edited out of p.idle, or returns nil. It
// discards those that it finds to be edited. The caller holds mu.
func (p *kubeconfigPool) takeIdle(namespace string) *kubeconfigFile {
	for i, f := range slices.Backward(p.idle) {
		if f.namespace != namespace {
			continue
		}
		p.idle = slices.Delete(p.idle, i, i+1)

		// After an error, the file is missing, or has credentials that may still be valid.
		_ = f.update()
		if f.isUnedited() {
			return f
		}
		p.discard(f)
	}
	return nil
}

// discard removes files that no run is going to get. If the environment of a process
// still names one, that waits for a later call. Such a process is a job that has
// closed its descriptors, so that its end is not reported. The caller holds mu.
func (p *kubeconfigPool) discard(files ...*kubeconfigFile) {
	named := sets.Set[string]{}
	for _, list := range process.ValuesInUse(clientcmd.RecommendedConfigPathEnvVar) {
		named.Insert(filepath.SplitList(list)...)
	}

	files = slices.Concat(p.held, files)
	p.held = nil
	for _, f := range files {
		if named.Has(f.path) {
			p.held = append(p.held, f)
		} else {
			_ = p.dir.root.Remove(f.name) // or else it goes with the directory
		}
	}
}

// files returns all files. The caller holds mu.
func (p *kubeconfigPool) files() []*kubeconfigFile {
	return slices.AppendSeq(slices.Concat(p.idle, p.held), maps.Keys(p.inUse))
}

// renew passes a connection on to all files, and restores those that have been
// removed.
func (p *kubeconfigPool) renew(config *api.Config) (err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if !reflect.DeepEqual(config, p.config) {
		p.config = config
	}
	for _, f := range p.files() {
		if updateErr := f.update(); updateErr != nil {
			err = updateErr
		}
	}
	return err
}

// touch makes the files look new, because systems remove old temporary files.
func (p *kubeconfigPool) touch() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range p.files() {
		_ = p.dir.root.Chtimes(f.name, time.Now(), time.Now()) // renew restores a missing file
	}
}

// close ends all writing, so that the directory can be removed for good.
func (p *kubeconfigPool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isClosed = true
	p.dir.close()
}

// explain words an error that fails a run. Without its kubeconfig, a kubectl in the
// program would use another cluster or user, such as those of the pod.
func (p *kubeconfigPool) explain(err error) error {
	return errors.New(p.env.Say(text.KubeconfigFailed, "reason", err.Error()))
}

// Env implements hook.Kubeconfig.
func (f *kubeconfigFile) Env() []string {
	return []string{"KUBECONFIG=" + f.path, "HARK_DEFAULT_NAMESPACE=" + f.pool.defaultNamespace}
}

// Release implements hook.Kubeconfig.
func (f *kubeconfigFile) Release() {
	p := f.pool
	p.mu.Lock()
	defer p.mu.Unlock()

	delete(p.inUse, f)
	p.idle = append(p.idle, f)
	if len(p.idle) > maxIdleKubeconfigs {
		p.discard(p.idle[:discardedAtOnce]...)
		p.idle = slices.Delete(p.idle, 0, discardedAtOnce)
	}
}

// Restore implements hook.Kubeconfig.
func (f *kubeconfigFile) Restore() error {
	p := f.pool
	p.mu.Lock()
	defer p.mu.Unlock()

	// Credentials that could not be renewed may still be valid.
	if p.dir.has(f.name) {
		return nil
	}

	// A program of --stream can outlive TMPDIR itself, and may need no kubeconfig.
	// Outside a pod, there is no other one that it could use by mistake.
	_, err := os.Stat(filepath.Dir(p.dir.path))
	if errors.Is(err, fs.ErrNotExist) && p.env.Getenv("KUBERNETES_SERVICE_HOST") == "" {
		return nil
	}

	if err := f.write(); err != nil {
		return p.explain(err)
	}
	return nil
}

// update is like write, but leaves a file alone that is up to date. A needless write
// could undo a "kubectl config" that the program is just running. The caller holds
// the pool's mu.
func (f *kubeconfigFile) update() error {
	if f.written == f.pool.config && f.pool.dir.has(f.name) {
		return nil
	}
	return f.write()
}

// write gives the file the pool's connection. It keeps what the program has changed
// otherwise, including the namespace. The caller holds the pool's mu.
func (f *kubeconfigFile) write() error {
	p := f.pool
	if p.isClosed {
		return fs.ErrClosed
	}

	config := withNamespace(p.config, f.namespace)
	unedited, err := clientcmd.Write(*config)
	if err != nil {
		return err
	}

	content := unedited
	if edited := f.loadEdited(); edited != nil {
		maps.Copy(edited.Clusters, config.Clusters)
		maps.Copy(edited.AuthInfos, config.AuthInfos)
		content, err = clientcmd.Write(*edited)
		if err != nil {
			return err
		}
	}

	if err := p.dir.write(f.name, content); err != nil {
		return err
	}
	f.written = p.config
	f.unedited = unedited
	return nil
}

// withNamespace returns a copy of config whose current context has a namespace.
func withNamespace(config *api.Config, namespace string) *api.Config {
	config = config.DeepCopy()
	config.Contexts[config.CurrentContext].Namespace = namespace
	return config
}

// loadEdited returns what the file holds, or nil if it is unedited, missing or
// damaged. The caller holds the pool's mu.
func (f *kubeconfigFile) loadEdited() *api.Config {
	content := f.read()
	if bytes.Equal(content, f.unedited) {
		return nil
	}

	config, err := clientcmd.Load(content)
	if err != nil || config.CurrentContext == "" {
		return nil
	}
	return config
}

// read returns the content of the file, or nil if it cannot be read. The caller holds
// the pool's mu.
func (f *kubeconfigFile) read() []byte {
	// The program may have left a link, or a pipe, which would block.
	dir := f.pool.dir
	info, err := dir.root.Lstat(f.name)
	if err != nil || !info.Mode().IsRegular() || !dir.isInPlace() {
		return nil
	}
	content, _ := dir.root.ReadFile(f.name)
	return content
}

// isUnedited reports whether the file holds nothing but what hark has put there. The
// caller holds the pool's mu.
func (f *kubeconfigFile) isUnedited() bool {
	return bytes.Equal(f.read(), f.unedited)
}
