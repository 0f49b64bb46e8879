package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/gofrs/flock"
)

// BuildOptions configures Build. The zero value works.
type BuildOptions struct {
	// Progress receives the output of the go command. Default os.Stderr.
	Progress io.Writer
	// CacheDir holds a directory of binaries for each version. Default hark/cluster
	// in os.UserCacheDir.
	CacheDir string
	// Go is the go command. Default "go", as PATH finds it.
	Go string
}

// stagesFile tells kwok how nodes and pods change their state. It is in the
// directory of the binaries.
const stagesFile = "kwok-stages.yaml"

// BinDir returns the directory for the binaries of this package's versions and
// this platform. It may not exist yet.
func (o BuildOptions) BinDir() (string, error) {
	root := o.CacheDir
	if root == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return "", fmt.Errorf("cluster: no cache directory: %w", err)
		}
		root = filepath.Join(cache, "hark", "cluster")
	}
	root, err := filepath.Abs(root)
	if err != nil {
		return "", fmt.Errorf("cluster: cache directory: %w", err)
	}
	return filepath.Join(root, localCacheKey()), nil
}

// Build builds etcd and kube-apiserver if they are missing, and returns their directory. One
// process builds at a time. Build fails if the go command fails or ctx ends; finished binaries stay.
func Build(ctx context.Context, o BuildOptions) (dir string, err error) {
	return build(ctx, o, serverBinaries)
}

func build(ctx context.Context, o BuildOptions, wanted []binary) (string, error) {
	dir, err := o.BinDir()
	if err != nil || len(missingBinaries(dir, wanted)) == 0 {
		return dir, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", fmt.Errorf("cluster: cache directory: %w", err)
	}
	o.Progress = cmp.Or(o.Progress, io.Writer(os.Stderr))
	fmt.Fprintln(o.Progress, "cluster: the first build takes about 10 minutes on 2 cores:", dir)
	lock := flock.New(filepath.Join(dir, "lock"))
	if _, err := lock.TryLockContext(ctx, 100*time.Millisecond); err != nil {
		return "", fmt.Errorf("cluster: waiting for the build lock: %w", err)
	}
	defer lock.Close()
	for _, target := range missingBinaries(dir, wanted) { // another process may have built some meanwhile
		if err := o.buildBinary(ctx, dir, target); err != nil {
			return "", fmt.Errorf("cluster: building %s: %w", target.name, cmp.Or(context.Cause(ctx), err))
		}
	}
	return dir, nil
}

// missingBinaries returns the wanted binaries that dir lacks.
func missingBinaries(dir string, wanted []binary) []binary {
	return slices.DeleteFunc(slices.Clone(wanted), func(b binary) bool {
		_, err := os.Stat(filepath.Join(dir, b.name))
		return err == nil
	})
}

// buildBinary builds a binary in a temporary directory and moves it into dir.
func (o BuildOptions) buildBinary(ctx context.Context, dir string, target binary) error {
	work := filepath.Join(dir, "work")
	defer os.RemoveAll(work)
	if err := errors.Join(os.RemoveAll(work), os.Mkdir(work, 0o755), writeRecipe(target.recipe, work)); err != nil {
		return err
	}
	out := filepath.Join(work, "out")
	if err := o.goCommand(ctx, work, target.buildArgs(out)...).Run(); err != nil {
		return err
	}
	if target.name == kwokBinary.name {
		module, err := o.goCommand(ctx, work, "list", "-m", "-f={{.Dir}}", kwokModule).Output()
		if err != nil {
			return err
		}
		stages, err := readKwokStages(filepath.Join(strings.TrimSpace(string(module)), "kustomize", "stage"))
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, stagesFile), stages, 0o644); err != nil {
			return err
		}
	}
	return os.Rename(out, filepath.Join(dir, target.name))
}

// goCommand overrides the user's settings that would change the binaries.
func (o BuildOptions) goCommand(ctx context.Context, dir string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, cmp.Or(o.Go, "go"), args...)
	cmd.Dir = dir
	cmd.Stderr = o.Progress
	cmd.WaitDelay = 5 * time.Second
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // it removes its temporary files
	cmd.Env = append(cmd.Environ(), "GOFLAGS=-mod=readonly", "GOWORK=off", "GO111MODULE=on",
		"GOOS="+runtime.GOOS, "GOARCH="+runtime.GOARCH)
	return cmd
}

// readKwokStages reads the stages without delays: nodes are ready and pods run as soon
// as kwok sees them.
func readKwokStages(dir string) ([]byte, error) {
	pods, err := filepath.Glob(filepath.Join(dir, "pod", "fast", "pod-*.yaml"))
	if err != nil {
		return nil, err
	}
	files := append([]string{
		filepath.Join(dir, "node", "fast", "node-initialize.yaml"),
		filepath.Join(dir, "node", "heartbeat-with-lease", "node-heartbeat-with-lease.yaml"),
	}, pods...)
	var joined []byte
	for _, name := range files {
		data, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		joined = append(joined, "---\n"...)
		joined = append(joined, data...)
		joined = append(joined, '\n')
	}
	return joined, nil
}
