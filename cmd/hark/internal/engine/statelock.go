package engine

import (
	"bytes"
	"os"
	"strconv"

	"github.com/gofrs/flock"

	"github.com/gocampus/hark/cmd/hark/internal/atomicfile"
)

// InUseError is returned by LockState when another process has the lock.
type InUseError struct {
	Path string

	// Process is the id of the other process, or "" if unknown.
	Process string
}

// Error implements error.
func (e *InUseError) Error() string { return e.Path + ": in use by process " + e.Process }

// LockState locks a state file until unlock is called or the process ends. The
// lock is the file PATH.lock, which is not removed.
func LockState(path string) (unlock func(), err error) {
	target, err := atomicfile.Target(path)
	if err != nil {
		return nil, err
	}

	lock := flock.New(target+".lock", flock.SetPermissions(0o600))
	locked, err := lock.TryLock()
	if err != nil {
		return nil, err
	}

	// The lock file has the id of its owner. That only improves the message, so
	// errors in reading and writing it are ignored.
	if !locked {
		owner, _ := os.ReadFile(lock.Path())
		return nil, &InUseError{Path: path, Process: string(bytes.TrimSpace(owner))}
	}
	_ = os.WriteFile(lock.Path(), []byte(strconv.Itoa(os.Getpid())+"\n"), 0o600)
	return func() { _ = lock.Close() }, nil
}
