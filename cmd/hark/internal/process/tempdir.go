package process

import (
	"os"
	"path/filepath"
	"sync"
)

// tempDirs is the set of paths from TempDir that have not been removed yet.
//
// It must be updated before notifyDirCreated or notifyDirRemoved is called.
// These may have to start a new guard process (see guard_unix.go), which then
// learns of the directories from this set.
var tempDirs sync.Map

// TempDir creates a temporary directory with mode 0700, and returns its
// absolute path. Call RemoveTempDir at the end. If this process is killed on
// Unix, a helper process, the guard, removes the directory.
func TempDir() (string, error) {
	parent, err := filepath.Abs(os.TempDir())
	if err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp(parent, "hark-")
	if err != nil {
		return "", err
	}

	tempDirs.Store(dir, nil)
	notifyDirCreated(dir)
	return dir, nil
}

// RemoveTempDir removes a directory of TempDir with its content. It returns the
// error of os.RemoveAll.
func RemoveTempDir(dir string) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}

	tempDirs.Delete(dir)
	notifyDirRemoved(dir)
	return nil
}

// Exit removes all directories of TempDir and ends this process. Use it instead
// of os.Exit, which skips the deferred calls of RemoveTempDir.
func Exit(code int) {
	for dir := range tempDirs.Range {
		_ = os.RemoveAll(dir.(string)) // on Unix, the guard tries again
	}
	os.Exit(code)
}
