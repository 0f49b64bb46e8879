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
	// Path is that of the state file.
	Path string

	// Process is the id of the other process, or "" if unknown.
	Process string
}

// Error implements error.
func (e *InUseError) Error() string { return e.Path + ": in use by process " + e.Process }

// LockState keeps other processes of "hark run --state" from using a state
// file, because they would overwrite each other's failures. The lock is held
// until unlock is called or this process ends. If another process has the lock,
// LockState does not wait, but returns an *InUseError.
//
// Each save replaces the state file, so the lock is on a separate file, whose
// name ends in ".lock". That file is never removed, because two processes could
// then lock different files of the same name.
func LockState(path string) (unlock func(), err error) {
	// Follow symbolic links, so that all paths to a state file share one lock.
	target, err := atomicfile.Target(path)
	if err != nil {
		return nil, err
	}

	lock := flock.New(target+".lock", flock.SetPermissions(0o600))
	locked, err := lock.TryLock()
	if err != nil {
		return nil, err
	}

	// The lock file holds the id of its owner. That only improves the message, so
	// errors in reading and writing it are ignored.
	if !locked {
		owner, _ := os.ReadFile(lock.Path())
		return nil, &InUseError{Path: path, Process: string(bytes.TrimSpace(owner))}
	}
	_ = os.WriteFile(lock.Path(), []byte(strconv.Itoa(os.Getpid())+"\n"), 0o600)
	return func() { _ = lock.Close() }, nil
}
