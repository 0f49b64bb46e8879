package cluster

import (
	"fmt"
	"os"
	"path/filepath"
)

// runPrefix is the prefix of run directories.
const runPrefix = "hark-cluster-"

// runDir is the directory of one cluster, with its store, certificates and logs.
// Its owner locks a file in it, so that abandoned directories can be recognized.
type runDir struct {
	path string
	lock *fileLock
}

// newRunDir creates a run directory in parent, after removing abandoned ones.
func newRunDir(parent string) (*runDir, error) {
	parent, err := filepath.Abs(parent)
	if err != nil {
		return nil, fmt.Errorf("cluster: %w", err)
	}
	removeAbandoned(parent)
	path, err := os.MkdirTemp(parent, runPrefix)
	if err != nil {
		return nil, fmt.Errorf("cluster: %w", err)
	}
	lock, err := own(path)
	if err != nil {
		_ = os.RemoveAll(path) // the error before says more
		return nil, fmt.Errorf("cluster: %w", err)
	}
	return &runDir{path: path, lock: lock}, nil
}

// own locks a run directory. The lock file is locked before it gets its name, so a
// directory without it is new and not abandoned.
func own(path string) (*fileLock, error) {
	name := filepath.Join(path, "owner")
	lock, err := tryLock(name + ".new")
	if err != nil {
		return nil, err
	}
	if err := os.Rename(name+".new", name); err != nil {
		lock.release()
		return nil, err
	}
	return lock, nil
}

// removeAbandoned removes the run directories in parent whose owner has ended. It
// ignores directories of other users.
func removeAbandoned(parent string) {
	owners, err := filepath.Glob(filepath.Join(parent, runPrefix+"*", "owner"))
	if err != nil {
		return // the name of parent is not a valid pattern; leftovers do no harm
	}
	for _, name := range owners {
		lock, err := tryLock(name)
		if err != nil {
			continue
		}
		_ = os.RemoveAll(filepath.Dir(name)) // the next cluster tries again
		lock.release()
	}
}

// remove removes the directory and all in it.
func (d *runDir) remove() error {
	defer d.lock.release()
	if err := os.RemoveAll(d.path); err != nil {
		return fmt.Errorf("cluster: run directory: %w", err)
	}
	return nil
}
