package hook

// Kubeconfigs gives each process of a program a kubeconfig of its own, so that a
// "kubectl config" in one run cannot redirect the writes of another. It must be
// safe for concurrent use.
type Kubeconfigs interface {
	// Acquire returns a kubeconfig with a default namespace, which hark never
	// changes afterwards. "" stands for hark's own default namespace.
	Acquire(namespace string) (Kubeconfig, error)
}

// Kubeconfig is a file that belongs to one process, until Release is called.
type Kubeconfig interface {
	// Env returns the environment variables that name the file and hark's own
	// default namespace.
	Env() []string

	// Restore writes the file again if it has been removed.
	Restore() error

	// Release is called when the process has ended. After a run of Once, it is not
	// called before the jobs that outlive the run have ended too.
	Release()
}

// acquireKubeconfig is like Kubeconfigs.Acquire, but from may be nil.
func acquireKubeconfig(from Kubeconfigs, namespace string) (Kubeconfig, error) {
	if from == nil {
		return noKubeconfig{}, nil
	}
	return from.Acquire(namespace)
}

// noKubeconfig leaves a program with the KUBECONFIG of its Command.
type noKubeconfig struct{}

func (noKubeconfig) Env() []string  { return nil }
func (noKubeconfig) Restore() error { return nil }
func (noKubeconfig) Release()       {}
