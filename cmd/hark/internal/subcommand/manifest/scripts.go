package manifest

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/client/connection"
)

// This file implements the flag --script of "hark manifest". It ships local
// files to the pods in a ConfigMap, so that the user need not build an image
// for each change. The ConfigMap is mounted as the working directory of the
// user's program.

// scriptsDir is where the pod mounts the scripts.
const scriptsDir = "/scripts"

// maxScriptBytes limits the total size of the scripts. "kubectl apply" copies
// an object as JSON to an annotation of at most 256 KiB, and the escapes of
// JSON need room too: see checkApplicable. text.BadScriptContent quotes this limit.
const maxScriptBytes = 128 << 10

// readScripts returns the contents of the files at paths, by their base names.
// It fails if they do not fit into a ConfigMap, or if program, the user's
// command line, could not use them in the pod.
func readScripts(env *cmdutil.Env, paths, program []string) (map[string]string, error) {
	scripts := map[string]string{}
	size := 0
	for _, path := range paths {
		// The path may be a pipe, which blocks until its writer is done.
		stopNotice := env.SayIfSlow(text.WaitingForPipe, "file", path)
		content, err := readAtMost(path, maxScriptBytes+1)
		stopNotice()
		if err != nil {
			if connection.IsContents(path) {
				return nil, fmt.Errorf("--script %w", connection.ErrContents)
			}
			return nil, fmt.Errorf("--script: %w", err)
		}

		name := filepath.Base(path)
		_, taken := scripts[name]
		size += len(content)
		switch {
		case taken || len(validation.IsConfigMapKey(name)) > 0:
			return nil, errors.New(env.Say(text.BadScriptName, "file", path))
		case size > maxScriptBytes || !utf8.Valid(content):
			return nil, errors.New(env.Say(text.BadScriptContent, "file", path))
		case usesWrongPath(program, path):
			return nil, errors.New(env.Say(text.BadScriptPath, "file", name))
		}
		scripts[name] = string(content)
	}
	return scripts, checkExecutable(env, scripts, program[0])
}

// readAtMost returns the beginning of a file, which may be endless.
func readAtMost(path string, limit int64) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	return io.ReadAll(io.LimitReader(file, limit))
}

// usesWrongPath reports whether a command line refers to the script at localPath
// in a way that fails in the pod, where the script is ./NAME.
func usesWrongPath(program []string, localPath string) bool {
	name := filepath.Base(localPath)
	if program[0] == name {
		return true // it would be looked up in PATH
	}

	// The script's local directory does not exist in the pod. So its local path
	// works there only if it has no directory, as in NAME or ./NAME.
	return slices.ContainsFunc(program, func(word string) bool {
		word = filepath.Clean(word)
		return word == filepath.Clean(localPath) && word != name
	})
}

// checkExecutable checks the first word of the user's command line. If scripts
// are shipped and that word is ./NAME, then NAME must be one of the scripts,
// and the kernel must be able to start it.
func checkExecutable(env *cmdutil.Env, scripts map[string]string, executable string) error {
	name, isRelative := strings.CutPrefix(executable, "./")
	if len(scripts) == 0 || !isRelative {
		return nil // the program is assumed to come from the image
	}

	// The kernel needs "#!" in the first two bytes, so a byte order mark must
	// not precede it. And it takes a carriage return at the end of that line
	// for a part of the interpreter's name or argument.
	content, shipped := scripts[name]
	firstLine, _, _ := strings.Cut(content, "\n")
	switch {
	case !shipped:
		return errors.New(env.Say(text.ScriptNotShipped, "file", executable))
	case strings.HasPrefix(firstLine, "\ufeff"):
		return errors.New(env.Say(text.ByteOrderMark, "file", executable))
	case !strings.HasPrefix(firstLine, "#!"):
		return errors.New(env.Say(text.NoShebang, "file", executable))
	case strings.HasSuffix(firstLine, "\r"):
		return errors.New(env.Say(text.WindowsLineEnds, "file", executable))
	}
	return nil
}

// scriptsConfigMap returns the ConfigMap that holds the scripts.
func (b *manifestBuilder) scriptsConfigMap() *corev1.ConfigMap {
	scripts := &corev1.ConfigMap{
		TypeMeta:   typeMeta("v1", "ConfigMap"),
		ObjectMeta: b.objectMeta(),
		Immutable:  new(true),
		Data:       b.scripts,
	}

	// Each version of the scripts has its own name. With one name for all, the
	// kubelet would put new scripts into old pods, and a rollback would keep them.
	// The checksum is stable, because fmt prints a map in the order of its keys.
	checksum := sha256.Sum256(fmt.Appendf(nil, "%q", scripts.Data))
	scripts.Name += fmt.Sprintf("-scripts-%x", checksum[:5])
	return scripts
}

// mountScripts mounts the ConfigMap in the only container of pod, as its
// working directory.
func mountScripts(pod *corev1.PodTemplateSpec, scripts *corev1.ConfigMap) {
	source := &corev1.ConfigMapVolumeSource{
		Name:        scripts.Name,
		DefaultMode: new(int32(0o555)), // readable and executable
	}
	pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{
		Name:      "scripts",
		ConfigMap: source,
	})

	container := &pod.Spec.Containers[0]
	container.WorkingDir = scriptsDir
	container.VolumeMounts = append(container.VolumeMounts, corev1.VolumeMount{
		Name:      "scripts",
		MountPath: scriptsDir,
	})
}
