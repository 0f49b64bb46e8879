package binaries

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// errNoReal explains how to get the real programs.
var errNoReal = errors.New("HARK_ENVTEST=real: no real kube-apiserver or etcd was found. Set HARK_ENVTEST_ASSETS to a directory that has them, " +
	"or build them in a clone of Hark: go run ./e2e/cluster/cmd/hark-cluster build")

// CheckReal returns an error if HARK_ENVTEST=real is set and a real program is
// missing.
func CheckReal() error {
	if os.Getenv("HARK_ENVTEST") != "real" {
		return nil
	}
	for _, name := range Names {
		if _, err := realProgramPath(name); err != nil {
			return err
		}
	}
	return nil
}

// stopTimeout is how long a real program may take to end before it is killed. Its data is
// not needed any more.
const stopTimeout = 5 * time.Second

// runRealProgram runs the real program of a name until it or the context ends.
func runRealProgram(ctx context.Context, args []string) error {
	path, err := realProgramPath(args[0])
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, path, args[1:]...)
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = stopTimeout
	if err := cmd.Run(); ctx.Err() == nil {
		return err
	}
	return nil // it was asked to end
}

// realProgramPath returns the path of the real program with this name. It searches the folder
// HARK_ENVTEST_ASSETS if that is set. Otherwise it searches the folders that
// hark-cluster has built, and then kubebuilder's.
func realProgramPath(name string) (string, error) {
	var folders []string
	if folder := os.Getenv("HARK_ENVTEST_ASSETS"); folder != "" {
		folders = append(folders, folder)
	} else {
		if cache, err := os.UserCacheDir(); err == nil {
			built, _ := filepath.Glob(filepath.Join(cache, "hark", "cluster", "*"))
			slices.Reverse(built)
			folders = append(folders, built...)
		}
		folders = append(folders, "/usr/local/kubebuilder/bin")
	}
	for _, folder := range folders {
		path := filepath.Join(folder, filepath.Base(name))
		info, err := os.Stat(path)
		if err != nil || !info.Mode().IsRegular() {
			continue
		}
		if self, err := os.Executable(); err == nil && sameFile(self, path) {
			return "", fmt.Errorf("HARK_ENVTEST=real: %s is a link to hark-apiserver: set HARK_ENVTEST_ASSETS to a directory with the real program", path)
		}
		return path, nil
	}
	return "", errNoReal
}
