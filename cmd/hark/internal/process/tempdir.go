package process

import (
	"os"
	"path/filepath"
	"sync"
)

// tempDirs has the paths from TempDir that are not removed yet, as keys.
var tempDirs sync.Map

// The values of the second argument of notifyGuardOfDir.
const (
	dirCreated = true
	dirRemoved = false
)

// TempDir creates a temporary directory with mode 0700, and returns its
// absolute path. Call RemoveTempDir at the end. On Unix the guard removes the
// directory if this process is killed.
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
	notifyGuardOfDir(dir, dirCreated)
	return dir, nil
}

// RemoveTempDir removes a directory of TempDir with its content. It returns the
// error of os.RemoveAll.
func RemoveTempDir(dir string) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}

	tempDirs.Delete(dir)
	notifyGuardOfDir(dir, dirRemoved)
	return nil
}

// Exit removes all directories of TempDir and ends this process.
func Exit(code int) {
	for dir := range tempDirs.Range {
		_ = os.RemoveAll(dir.(string)) // the guard tries again
	}
	os.Exit(code)
}
