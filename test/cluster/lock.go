package cluster

import (
	"context"
	"errors"
	"os"
	"time"
)

// lockInterval is the time between two attempts. Waiting for a file lock cannot be
// interrupted.
const lockInterval = 100 * time.Millisecond

// errLocked is returned when another process or goroutine holds the lock.
var errLocked = errors.New("locked by another")

// fileLock is an exclusive lock between processes and goroutines. The system
// releases it when the process ends.
type fileLock struct{ file *os.File }

// tryLock locks a file, which it creates if necessary. It returns errLocked if it
// is locked.
func tryLock(name string) (*fileLock, error) {
	file, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	if err := flock(file); err != nil {
		_ = file.Close() // it was only for the lock
		return nil, err
	}
	return &fileLock{file}, nil
}

// waitLock waits for the lock of a file. It calls waiting once if it has to wait.
// It returns the cause of ctx when that ends.
func waitLock(ctx context.Context, name string, waiting func()) (*fileLock, error) {
	lock, err := tryLock(name)
	if !errors.Is(err, errLocked) {
		return lock, err
	}
	waiting()
	tick := time.NewTicker(lockInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-tick.C:
		}
		lock, err := tryLock(name)
		if !errors.Is(err, errLocked) {
			return lock, err
		}
	}
}

// release releases the lock. The file stays, because after a removal two holders
// could lock two files of the same name.
func (l *fileLock) release() { _ = l.file.Close() } // closing is what releases
