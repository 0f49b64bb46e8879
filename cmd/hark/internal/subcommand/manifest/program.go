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
	"github.com/gocampus/hark/cmd/hark/internal/selection"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// grant is a permission that the manifest gives to the pods.
type grant struct {
	verbs       []string
	subresource string
	targets     []selection.Target
	// found holds the resolved targets. It is set by resolveGrants.
	found []selection.ResolvedTarget
}

var knownVerbs = strings.Fields(
	"get list watch create update patch delete deletecollection bind escalate impersonate use")

// commonSubresources are refused as names, because RBAC rules write them in the
// same way: pods/log.
var commonSubresources = strings.Fields("status scale finalizers log exec eviction portforward")

// parseGrant reads VERB,…=TYPE[/NAME][:n=NS,…][:sub=SUBRESOURCE].
func parseGrant(env *cmdutil.Env, value string) (g grant, err error) {
	verbs, arg, _ := strings.Cut(value, "=")
	arg, subresource, hasSubresource := strings.Cut(arg, ":sub=")
	g.verbs = strings.Split(verbs, ",")
	g.subresource = subresource
	g.targets, err = selection.ParseTargets([]string{arg})

	// An RBAC rule cannot have a selector.
	hasSelector := strings.Contains(arg, ":l=") || strings.Contains(arg, ":f=")
	hasBadSubresource := hasSubresource && len(validation.IsDNS1123Label(subresource)) > 0
	hasUnknownVerb := slices.ContainsFunc(g.verbs, func(verb string) bool {
		return !slices.Contains(knownVerbs, verb)
	})
	isInvalid := hasSelector || hasBadSubresource || hasUnknownVerb
	if err != nil || isInvalid {
		return g, errors.New(env.Say(text.BadAllow,
			"value", value, "verbs", strings.Join(knownVerbs, ",")))
	}

	for _, t := range g.targets {
		if !hasSubresource && slices.Contains(commonSubresources, t.Name) {
			return g, errors.New(env.Say(text.SubresourceAsName, "value", value, "name", t.Name))
		}
	}
	return g, nil
}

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
