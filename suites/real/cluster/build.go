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

// Build builds etcd and kube-apiserver if they are missing, and returns their
// directory. Several processes may call it at once: a file lock lets only one
// of them build at a time. Build fails if the go command fails or ctx ends. The
// binaries that were finished by then are kept for the next call.
func Build(ctx context.Context, o BuildOptions) (dir string, err error) {
	return build(ctx, o, serverBinaries)
}

// build is like Build, for any set of binaries.
func build(ctx context.Context, o BuildOptions, wanted []binary) (string, error) {
	dir, err := o.BinDir()
	if err != nil {
		return "", err
	}

	// This needs no lock, because a binary appears in dir only when it is complete.
	if len(missingBinaries(dir, wanted)) == 0 {
		return dir, nil
	}

	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", fmt.Errorf("cluster: cache directory: %w", err)
	}
	o.Progress = cmp.Or(o.Progress, io.Writer(os.Stderr))
	fmt.Fprintln(o.Progress, "cluster: the first build takes about 10 minutes on 2 cores:", dir)

	// TryLockContext keeps trying until it has the lock or ctx ends.
	const retryDelay = 100 * time.Millisecond
	lock := flock.New(filepath.Join(dir, "lock"))
	if _, err := lock.TryLockContext(ctx, retryDelay); err != nil {
		return "", fmt.Errorf("cluster: waiting for the build lock: %w", err)
	}
	defer lock.Close()

	// Look again, because another process may have built some while we waited.
	for _, target := range missingBinaries(dir, wanted) {
		if err := o.buildBinary(ctx, dir, target); err != nil {
			// If ctx has ended, err only says that the go command was
			// interrupted.
			cause := cmp.Or(context.Cause(ctx), err)
			return "", fmt.Errorf("cluster: building %s: %w", target.name, cause)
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
// For kwok it also writes stagesFile. The caller holds the build lock.
func (o BuildOptions) buildBinary(ctx context.Context, dir string, target binary) error {
	work := filepath.Join(dir, "work")
	defer os.RemoveAll(work)

	// A build that was killed may have left the directory behind.
	err := errors.Join(os.RemoveAll(work), os.Mkdir(work, 0o755), writeRecipe(target.recipe, work))
	if err != nil {
		return err
	}

	out := filepath.Join(work, "out")
	if err := o.goCommand(ctx, work, target.buildArgs(out)...).Run(); err != nil {
		return err
	}

	// kwok cannot run without its stages, and a binary in dir counts as a
	// complete build. So the stages are written before the binary is moved
	// there.
	if target.name == kwokBinary.name {
		if err := o.writeKwokStages(ctx, work, dir); err != nil {
			return err
		}
	}
	return os.Rename(out, filepath.Join(dir, target.name))
}

// writeKwokStages creates stagesFile in dir, from the version of kwok that the
// module in work requires.
func (o BuildOptions) writeKwokStages(ctx context.Context, work, dir string) error {
	output, err := o.goCommand(ctx, work, "list", "-m", "-f={{.Dir}}", kwokModule).Output()
	if err != nil {
		return err
	}
	moduleDir := strings.TrimSpace(string(output))

	stages, err := readKwokStages(filepath.Join(moduleDir, "kustomize", "stage"))
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, stagesFile), stages, 0o644)
}

// goCommand returns a go command that runs in dir.
func (o BuildOptions) goCommand(ctx context.Context, dir string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, cmp.Or(o.Go, "go"), args...)
	cmd.Dir = dir
	cmd.Stderr = o.Progress

	// An interrupt, unlike a kill, lets go remove its temporary files.
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 5 * time.Second

	// The user's GOFLAGS, workspace or cross-compilation target would change
	// the binaries without changing their cacheKey, so they are overridden.
	// Other settings, such as GOPROXY, still apply.
	cmd.Env = append(cmd.Environ(), "GOFLAGS=-mod=readonly", "GOWORK=off", "GO111MODULE=on",
		"GOOS="+runtime.GOOS, "GOARCH="+runtime.GOARCH)
	return cmd
}

// readKwokStages returns kwok's "fast" stages as one YAML stream. With them,
// nodes are ready and pods run as soon as kwok sees them.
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
