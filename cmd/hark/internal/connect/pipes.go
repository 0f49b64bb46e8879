package connect

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// maxKubeconfig limits the size of a kubeconfig. It is enough for thousands of
// clusters.
const maxKubeconfig = 16 << 20

// CopyPipedFiles makes sure that kubeconfigs can be read more than once, by hark
// and by the programs that it runs.
func CopyPipedFiles(env *cmdutil.Env, cmd *cobra.Command) error {
	flag := cmd.Flags().Lookup("kubeconfig")
	if flag == nil {
		return nil
	}
	if err := copyPipedCertificates(env, cmd); err != nil {
		return err
	}

	given := flag.Value.String()
	paths := []string{given}
	if given == "" {
		paths = filepath.SplitList(os.Getenv(clientcmd.RecommendedConfigPathEnvVar))
	}

	settled := slices.Clone(paths)
	for i, path := range paths {
		var err error
		settled[i], err = copyIfPipe(cmd.Context(), env, path)
		if err != nil {
			return err
		}
	}

	// Put the paths of the copies where the original paths came from.
	switch {
	case slices.Equal(settled, paths):
		return nil
	case given != "":
		return flag.Value.Set(settled[0])
	}
	return os.Setenv(
		clientcmd.RecommendedConfigPathEnvVar,
		strings.Join(settled, string(filepath.ListSeparator)))
}

// copyPipedCertificates replaces pipes in the TLS flags by temporary files.
func copyPipedCertificates(env *cmdutil.Env, cmd *cobra.Command) error {
	names := [...]string{clientcmd.FlagCAFile, clientcmd.FlagCertFile, clientcmd.FlagKeyFile}
	for _, name := range names {
		path, err := cmd.Flags().GetString(name)
		// Flags.Config reports a file that is too large or is a device.
		if err != nil || path == "" || isTooLargeOrDevice(path) {
			continue
		}
		path, err = copyIfPipe(cmd.Context(), env, path)
		if err != nil {
			return err
		}
		if err := cmd.Flags().Set(name, path); err != nil {
			return err
		}
	}
	return nil
}

// copyIfPipe copies a file that can be read only once, such as <(cmd), to a
// temporary file, and returns the path of the copy. For a regular file it
// returns path. It does the same for one that is missing or empty, and leaves it
// to client-go to report that.
func copyIfPipe(ctx context.Context, env *cmdutil.Env, path string) (string, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil || info.IsDir():
		return path, nil
	case info.Size() > maxKubeconfig:
		return "", largeKubeconfigError(env, path)
	case info.Mode().IsRegular():
		return path, nil
	}

	defer env.SayIfSlow(text.WaitingForPipe, "file", path)()
	file, err := os.Open(path)
	if err != nil {
		return path, nil
	}
	// Closing the file interrupts a read that is waiting for the writer.
	defer context.AfterFunc(ctx, func() { _ = file.Close() })()
	defer file.Close()

	// One byte more than the limit is enough to tell that it is exceeded.
	content, err := io.ReadAll(io.LimitReader(file, maxKubeconfig+1))
	switch {
	case ctx.Err() != nil:
		return "", context.Cause(ctx)
	case err != nil:
		return "", cmdutil.NewFailure(fmt.Sprintf("kubeconfig: %v", err), "", err)
	case len(content) > maxKubeconfig:
		return "", largeKubeconfigError(env, path)
	case len(content) == 0:
		return path, nil
	}
	return env.WritePrivate(content)
}

// isTooLargeOrDevice reports whether a file is too large to be read at once, or
// a device such as /dev/zero. It returns false for a pipe.
func isTooLargeOrDevice(path string) bool {
	info, err := os.Stat(path)
	return err == nil && (info.Size() > maxKubeconfig || info.Mode()&os.ModeDevice != 0)
}

func largeKubeconfigError(env *cmdutil.Env, path string) error {
	return cmdutil.NewFailure(
		env.Say(text.LargeKubeconfig, "file", path),
		env.Say(text.TryKubeconfig, "command", env.CommandPath),
		nil)
}
