package connect

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/runes"
	"golang.org/x/text/transform"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/plugin/pkg/client/auth/exec"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/homedir"
	kuberc "k8s.io/kubectl/pkg/config"
	"k8s.io/kubectl/pkg/config/v1alpha1"
	"k8s.io/kubectl/pkg/config/v1beta1"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// A kuberc holds the user's preferences for kubectl. It can forbid credential
// plugins, because a kubeconfig from elsewhere may name any program as one. kubectl's
// types decode the file, and client-go enforces the policy. kubectl's own loader is
// not used, because it depends on cli-runtime and so on Kustomize.

// kubercScheme returns the versions of a kuberc that kubectl 1.38 reads. Its own types
// would raise the version of client-go, so those of v1beta1 stand in for v1, which only
// lacks one deprecated field.
var kubercScheme = sync.OnceValue(func() *runtime.Scheme {
	scheme := runtime.NewScheme()
	utilruntime.Must(errors.Join(
		kuberc.AddToScheme(scheme), v1alpha1.AddToScheme(scheme), v1beta1.AddToScheme(scheme)))
	scheme.AddKnownTypes(schema.GroupVersion{Group: v1beta1.GroupName, Version: "v1"}, &v1beta1.Preference{})
	return scheme
})

// applyPluginPolicy gives the credential plugin of config, if it has one, the policy
// of the user's kuberc. Unlike kubectl, it fails if it cannot read the policy,
// because that may be meant to forbid the plugin.
func (f *Flags) applyPluginPolicy(config *rest.Config) error {
	if config.ExecProvider == nil {
		return nil
	}
	path := kubercPath(f.Env)
	if path == "" {
		return nil
	}

	policy, err := readPluginPolicy(path)
	isOptional := f.Env.Getenv("KUBERC") == ""
	switch {
	case isOptional && errors.Is(err, fs.ErrNotExist):
		return nil
	case runtime.IsStrictDecodingError(err):
		// The field may be mistyped, or belong to a newer kubectl.
		f.Env.LogOnce(text.Printable(f.Env.Say(text.KubercFieldIgnored, "file", path, "reason", err.Error())))
	case err != nil:
		message := f.Env.Say(text.BadKuberc, "file", path, "reason", err.Error())
		return cmdutil.NewFailure(message, f.Env.Say(text.TryFixKuberc), err)
	}

	config.ExecProvider.PluginPolicy = policy
	return nil
}

// kubercPath returns the file that kubectl would read, or "" if it is turned off.
func kubercPath(env *cmdutil.Env) string {
	path := env.Getenv("KUBERC")
	if path == "off" || strings.EqualFold(env.Getenv("KUBECTL_KUBERC"), "false") {
		return ""
	}
	return cmp.Or(path, filepath.Join(homedir.HomeDir(), clientcmd.RecommendedHomeDir, "kuberc"))
}

// readPluginPolicy returns the policy of a kuberc. The policy is valid despite an
// error for which runtime.IsStrictDecodingError holds.
func readPluginPolicy(path string) (api.PluginPolicy, error) {
	if path != os.DevNull && isTooLargeOrDevice(path) {
		return api.PluginPolicy{}, errors.New("it is a device, or too large")
	}
	file, err := os.Open(path)
	if err != nil {
		return api.PluginPolicy{}, err
	}
	defer func() { _ = file.Close() }()

	// In YAML a carriage return ends a line too, but the reader of documents would
	// miss a "---" after it.
	lineEnds := runes.Map(func(r rune) rune {
		if r == '\r' {
			return '\n'
		}
		return r
	})
	preference, err := decodePreference(
		transform.NewReader(file, transform.Chain(unicode.BOMOverride(transform.Nop), lineEnds)))
	if preference == nil {
		return api.PluginPolicy{}, err
	}

	policy := api.PluginPolicy{PolicyType: api.PolicyType(preference.CredentialPluginPolicy)}
	for _, entry := range preference.CredentialPluginAllowlist {
		policy.Allowlist = append(policy.Allowlist, api.AllowlistEntry(entry))
	}
	return policy, cmp.Or(exec.ValidatePluginPolicy(policy), err)
}

// decodePreference returns the document that kubectl would use: the first one that
// it can decode, because one file may serve several versions of kubectl. If there is
// none, it returns the first one with a readable policy. It returns nil for an empty
// file. A strict decoding error comes together with the result.
//
// It fails if the result would allow every plugin although a document of an unknown
// version before it does not, because the user's kubectl may know that version.
func decodePreference(in io.Reader) (*kuberc.Preference, error) {
	var fallback *kuberc.Preference
	var fallbackErr error
	var unknownRestriction error
	documents := yaml.NewYAMLReader(bufio.NewReader(in))
	for {
		document, err := documents.Read()
		if errors.Is(err, io.EOF) {
			return fallback, fallbackErr
		}
		if err != nil {
			return nil, err
		}

		var fields map[string]any
		if err := yaml.Unmarshal(document, &fields); err != nil {
			return nil, err
		}
		if fields == nil {
			continue // only comments
		}

		object, err := decodePolicyFields(fields)
		preference, _ := object.(*kuberc.Preference)
		policy, _ := fields["credentialPluginPolicy"].(string)
		isRestrictive := policy != "" && policy != string(api.PluginPolicyAllowAll)
		if isRestrictive && runtime.IsNotRegisteredError(err) {
			unknownRestriction = err
		}

		switch {
		case unknownRestriction != nil && preference != nil && !isRestrictive:
			return nil, unknownRestriction
		case preference != nil && canKubectlDecode(document):
			return preference, err
		case preference == nil && !runtime.IsNotRegisteredError(err):
			return nil, err
		case fallback == nil:
			fallback, fallbackErr = preference, err
		}
	}
}

// canKubectlDecode reports whether a whole document is valid, apart from unknown
// fields. kubectl skips any other document, such as one with a malformed alias.
func canKubectlDecode(document []byte) bool {
	_, _, err := serializer.NewCodecFactory(kubercScheme()).UniversalDecoder().Decode(document, nil, nil)
	return err == nil
}

// decodePolicyFields decodes a document without its aliases and defaults. A mistake in
// those leaves no doubt about the document's policy.
func decodePolicyFields(fields map[string]any) (runtime.Object, error) {
	delete(fields, "aliases")
	delete(fields, "defaults")
	delete(fields, "overrides") // the name of defaults in v1alpha1

	content, err := json.Marshal(fields)
	if err != nil {
		return nil, err
	}
	codecs := serializer.NewCodecFactory(kubercScheme(), serializer.EnableStrict)
	object, _, err := codecs.UniversalDecoder().Decode(content, nil, nil)
	return object, err
}
