package manifest

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// This file implements the flags of "hark manifest" that configure the
// container in which hark and the user's program run. newManifestBuilder parses
// them into containerSettings, which deployment.go copies into the pod.
//
// The parameter for the cmdutil.Env, which translates messages, is named cli
// here, because "env" would suggest environment variables.

// Directories that every pod of the manifest has.
const (
	// tempDir is the only directory in which the program can keep files,
	// because the root file system is read-only.
	tempDir = "/tmp"
	// serviceAccountDir is where Kubernetes mounts the pod's credentials.
	serviceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"
)

// The resources that a pod requests, unless --requests or a lower limit says
// otherwise.
const (
	defaultCPURequest    = "100m"
	defaultMemoryRequest = "128Mi"
)

// containerFlags are the flags of "hark manifest" that provide the user's
// program with variables, files and resources. Except for --mount, their names
// are those of "kubectl set env" and "kubectl set resources".
type containerFlags struct {
	variables []string // --env
	sources   []string // --from
	mounts    []string // --mount
	requests  []string // --requests
	limits    []string // --limits
}

// add defines the flags.
func (f *containerFlags) add(cli *cmdutil.Env, flags *pflag.FlagSet) {
	flags.StringArrayVarP(&f.variables, "env", "e", nil, cli.Pick(
		"Set an environment variable, `NAME=VALUE`; for a credential use --from; can be repeated",
		"设置环境变量：`NAME=VALUE`；凭据请用 --from；可重复指定"))
	flags.StringArrayVar(&f.sources, "from", nil, cli.Pick(
		"Set a variable for each key of this `object`, secret/NAME or configmap/NAME; can be repeated",
		"把此`对象`（secret/NAME 或 configmap/NAME）的每个键设为环境变量；可重复指定"))
	flags.StringArrayVar(&f.mounts, "mount", nil, cli.Pick(
		"Mount a Secret or ConfigMap as files: `OBJECT=DIRECTORY`, such as secret/tls=/etc/tls; can be repeated",
		"把 Secret 或 ConfigMap 挂载为文件：`OBJECT=DIRECTORY`，如 secret/tls=/etc/tls；可重复指定"))

	const defaultRequests = "cpu=" + defaultCPURequest + ",memory=" + defaultMemoryRequest
	flags.StringSliceVar(&f.requests, "requests", nil, cli.Pick(
		"`Resources` that each pod requests; by default "+defaultRequests,
		"每个 Pod 请求的`资源`；默认为 "+defaultRequests))
	flags.StringSliceVar(&f.limits, "limits", nil, cli.Pick(
		"`Resources` that each pod may use at most, such as memory=512Mi; by default no limits",
		"每个 Pod 最多可用的`资源`，如 memory=512Mi；默认不限"))
}

// containerSettings are the parts of a pod that containerFlags decide. They
// refer to Secrets by name, so the command never reads one.
type containerSettings struct {
	variables []corev1.EnvVar
	sources   []corev1.EnvFromSource
	volumes   []corev1.Volume
	mounts    []corev1.VolumeMount
	resources corev1.ResourceRequirements
}

// parse checks the flags and converts them to the settings of the pod.
func (f *containerFlags) parse(cli *cmdutil.Env) (s containerSettings, err error) {
	s.variables, err = parseVariables(cli, f.variables)
	if err != nil {
		return s, err
	}
	s.sources, err = parseSources(cli, f.sources)
	if err != nil {
		return s, err
	}
	s.volumes, s.mounts, err = parseMounts(cli, f.mounts)
	if err != nil {
		return s, err
	}

	// The root file system is read-only, so temporary files need a volume.
	s.volumes = append(s.volumes, corev1.Volume{
		Name:     "tmp",
		EmptyDir: &corev1.EmptyDirVolumeSource{},
	})
	s.mounts = append(s.mounts, corev1.VolumeMount{Name: "tmp", MountPath: tempDir})

	s.resources, err = parseResources(cli, f.requests, f.limits)
	return s, err
}

// parseVariables returns the variables POD_NAME and HOME, and those of --env.
// If a name occurs more than once, its last value wins, so --env can also
// replace these two.
func parseVariables(cli *cmdutil.Env, pairs []string) ([]corev1.EnvVar, error) {
	variables := []corev1.EnvVar{
		// "hark run" begins its identity in the leader election with POD_NAME.
		// So the Lease tells which pod is the leader, as accessAdvice assumes.
		{
			Name: "POD_NAME",
			ValueFrom: &corev1.EnvVarSource{
				FieldRef: &corev1.ObjectFieldSelector{FieldPath: "metadata.name"},
			},
		},
		// kubectl keeps its cache in the home directory, which must be writable.
		{Name: "HOME", Value: tempDir},
	}

	for _, pair := range pairs {
		name, value, hasValue := strings.Cut(pair, "=")
		if !hasValue || len(validation.IsEnvVarName(name)) > 0 {
			// The message leaves out the pair, which may contain a credential.
			return nil, errors.New(cli.Say(text.BadEnv))
		}

		variables = slices.DeleteFunc(variables, func(v corev1.EnvVar) bool {
			return v.Name == name
		})
		variables = append(variables, corev1.EnvVar{Name: name, Value: escapeReferences(value)})
	}
	return variables, nil
}

// dataObject is a Secret or a ConfigMap in the namespace of the pods.
type dataObject struct {
	name     string
	isSecret bool
}

// parseDataObject parses secret/NAME or configmap/NAME. Like kubectl, it also
// accepts the plurals and the short name cm, in any case.
func parseDataObject(value string) (object dataObject, ok bool) {
	kind, name, _ := strings.Cut(value, "/")
	if len(validation.IsDNS1123Subdomain(name)) > 0 {
		return dataObject{}, false
	}

	switch strings.ToLower(kind) {
	case "secret", "secrets":
		return dataObject{name: name, isSecret: true}, true
	case "configmap", "configmaps", "cm":
		return dataObject{name: name}, true
	}
	return dataObject{}, false
}

// envSource returns a source with a variable for each key of the object.
func (o dataObject) envSource() corev1.EnvFromSource {
	ref := corev1.LocalObjectReference{Name: o.name}
	if o.isSecret {
		return corev1.EnvFromSource{SecretRef: &corev1.SecretEnvSource{LocalObjectReference: ref}}
	}
	return corev1.EnvFromSource{ConfigMapRef: &corev1.ConfigMapEnvSource{LocalObjectReference: ref}}
}

// volumeSource returns a source with a file for each key of the object.
func (o dataObject) volumeSource() corev1.VolumeSource {
	if o.isSecret {
		return corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: o.name}}
	}
	ref := corev1.LocalObjectReference{Name: o.name}
	return corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: ref}}
}

// parseSources parses the values of --from.
func parseSources(cli *cmdutil.Env, values []string) (sources []corev1.EnvFromSource, err error) {
	for _, value := range values {
		object, ok := parseDataObject(value)
		if !ok {
			return nil, errors.New(cli.Say(text.BadFrom, "value", value))
		}
		sources = append(sources, object.envSource())
	}
	return sources, nil
}

// parseMounts parses the values of --mount, and returns a volume and its mount
// for each. One mount would hide the files of another, so it rejects a
// directory that contains or lies within that of an earlier --mount, or one of
// the directories that the manifest reserves.
func parseMounts(
	cli *cmdutil.Env, values []string,
) (volumes []corev1.Volume, mounts []corev1.VolumeMount, err error) {
	taken := []string{tempDir, scriptsDir, serviceAccountDir}
	for i, value := range values {
		source, dir, _ := strings.Cut(value, "=")
		object, ok := parseDataObject(source)
		if !ok || !path.IsAbs(dir) {
			return nil, nil, errors.New(cli.Say(text.BadMount, "value", value))
		}

		dir = path.Clean(dir)
		overlaps := func(other string) bool { return isWithin(dir, other) || isWithin(other, dir) }
		if at := slices.IndexFunc(taken, overlaps); at >= 0 {
			return nil, nil, errors.New(cli.Say(text.MountOverlaps,
				"value", value, "directory", taken[at]))
		}
		taken = append(taken, dir)

		name := fmt.Sprint("mount-", i)
		volumes = append(volumes, corev1.Volume{Name: name, VolumeSource: object.volumeSource()})
		mounts = append(mounts, corev1.VolumeMount{Name: name, MountPath: dir, ReadOnly: true})
	}
	return volumes, mounts, nil
}

// isWithin reports whether inner is the directory outer or lies below it. Both
// must be clean, absolute paths.
func isWithin(inner, outer string) bool {
	return outer == "/" || strings.HasPrefix(inner+"/", outer+"/")
}

// parseResources parses --requests and --limits. Kubernetes rejects a request
// above its limit, so that is an error if the user gave the request. A default
// request is lowered to the limit instead.
func parseResources(
	cli *cmdutil.Env, requests, limits []string,
) (r corev1.ResourceRequirements, err error) {
	r.Requests, err = parseResourceList(cli, "requests", requests)
	if err != nil {
		return r, err
	}
	r.Limits, err = parseResourceList(cli, "limits", limits)
	if err != nil {
		return r, err
	}

	exceedsLimit := func(name corev1.ResourceName, amount resource.Quantity) bool {
		limit, isLimited := r.Limits[name]
		return isLimited && amount.Cmp(limit) > 0
	}

	// The order of a map is random, and the error should be the same every time.
	for _, name := range knownResources {
		if amount, isGiven := r.Requests[name]; isGiven && exceedsLimit(name, amount) {
			return r, errors.New(cli.Say(text.RequestAboveLimit, "resource", string(name)))
		}
	}

	defaults := corev1.ResourceList{
		corev1.ResourceCPU:    resource.MustParse(defaultCPURequest),
		corev1.ResourceMemory: resource.MustParse(defaultMemoryRequest),
	}
	for name, amount := range defaults {
		if exceedsLimit(name, amount) {
			amount = r.Limits[name]
		}
		if _, isGiven := r.Requests[name]; !isGiven {
			r.Requests[name] = amount
		}
	}
	return r, nil
}

// knownResources are the names that --requests and --limits accept.
var knownResources = []corev1.ResourceName{
	corev1.ResourceCPU,
	corev1.ResourceMemory,
	corev1.ResourceEphemeralStorage,
}

// parseResourceList parses the pairs NAME=AMOUNT of --requests or --limits.
// flag is the name of that flag, for the error. Without pairs, the result is an
// empty map and not nil, so that the caller can add to it.
func parseResourceList(cli *cmdutil.Env, flag string, pairs []string) (corev1.ResourceList, error) {
	list := corev1.ResourceList{}
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		amount, err := resource.ParseQuantity(value)
		isAmount := err == nil && amount.Sign() >= 0
		if !isAmount || !slices.Contains(knownResources, corev1.ResourceName(name)) {
			return nil, errors.New(cli.Say(text.BadResources, "flag", flag, "value", pair))
		}
		list[corev1.ResourceName(name)] = amount
	}
	return list, nil
}
