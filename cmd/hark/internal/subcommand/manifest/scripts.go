package manifest

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// maxScriptBytes limits the total size of the scripts. "kubectl apply" copies an
// object to an annotation of at most 256 KiB, and escapes need room too.
const maxScriptBytes = 128 << 10

// readScripts returns the contents of files by their base names.
func readScripts(env *cmdutil.Env, paths, program []string) (map[string]string, error) {
	scripts := map[string]string{}
	size := 0
	for _, path := range paths {
		// The path may be a pipe, which blocks until its writer is done.
		stop := env.SayIfSlow(text.WaitingForPipe, "file", path)
		content, err := os.ReadFile(path)
		stop()
		if err != nil {
			return nil, fmt.Errorf("--script: %w", err)
		}

		name := filepath.Base(path)
		_, taken := scripts[name]
		size += len(content)

		// In the pod, a script is ./NAME. Its local path does not exist there, and a
		// program without a directory would be looked up in PATH.
		isLocalPath := func(word string) bool {
			return filepath.Clean(word) == filepath.Clean(path) && filepath.Clean(word) != name
		}
		switch {
		case taken || len(validation.IsConfigMapKey(name)) > 0:
			return nil, errors.New(env.Say(text.BadScriptName, "file", path))
		case size > maxScriptBytes || !utf8.Valid(content):
			return nil, errors.New(env.Say(text.BadScriptContent, "file", path))
		case program[0] == name || slices.ContainsFunc(program, isLocalPath):
			return nil, errors.New(env.Say(text.BadScriptPath, "file", name))
		}
		scripts[name] = string(content)
	}
	return scripts, checkProgram(env, scripts, program[0])
}

// checkProgram rejects a program in the directory of the scripts that a pod
// could not start.
func checkProgram(env *cmdutil.Env, scripts map[string]string, program string) error {
	name, relative := strings.CutPrefix(program, "./")
	content, shipped := scripts[name]
	switch first, _, _ := strings.Cut(content, "\n"); {
	case len(scripts) == 0 || !relative:
	case !shipped:
		return errors.New(env.Say(text.ScriptNotShipped, "file", program))
	case strings.HasPrefix(first, "\ufeff"):
		return errors.New(env.Say(text.ByteOrderMark, "file", program))
	case !strings.HasPrefix(first, "#!"):
		return errors.New(env.Say(text.NoInterpreter, "file", program))
	case strings.HasSuffix(first, "\r"):
		return errors.New(env.Say(text.WindowsLineEnds, "file", program))
	}
	return nil
}

// scriptsDir is where the pod mounts the files of --script.
const scriptsDir = "/scripts"

// mountScripts makes the scripts the working directory of the pods, and returns
// their ConfigMap.
func (b *manifestBuilder) mountScripts(pod *corev1.PodTemplateSpec) *corev1.ConfigMap {
	scripts := &corev1.ConfigMap{
		TypeMeta:   typeMeta("v1", "ConfigMap"),
		ObjectMeta: b.objectMeta(),
		Data:       b.scripts,
	}
	scripts.Name += "-scripts"

	// The checksum is part of the template, so a changed script starts a
	// rollout.
	pod.Annotations = map[string]string{
		"checksum/scripts": fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q", b.scripts))),
	}

	source := &corev1.ConfigMapVolumeSource{
		LocalObjectReference: corev1.LocalObjectReference{Name: scripts.Name},
		DefaultMode:          new(int32(0o555)),
	}
	pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{
		Name:         "scripts",
		VolumeSource: corev1.VolumeSource{ConfigMap: source},
	})

	container := &pod.Spec.Containers[0]
	container.WorkingDir = scriptsDir
	container.VolumeMounts = append(container.VolumeMounts, corev1.VolumeMount{
		Name:      "scripts",
		MountPath: scriptsDir,
	})
	return scripts
}
