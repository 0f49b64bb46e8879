package runner

import (
	"bytes"
	"crypto/rand"
	"slices"
	"strconv"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

// kubeconfigTemplate encodes one kubeconfig with many default namespaces. With
// --stream, each request may need another one, and encoding the YAML again would take
// longer than the request. The zero value is ready to use.
type kubeconfigTemplate struct {
	config *api.Config // that of the last call of render

	// before and after are its encoding, on either side of the namespace.
	before, after []byte
}

// render returns the YAML of config with a default namespace. config must never be
// modified afterwards.
func (t *kubeconfigTemplate) render(config *api.Config, namespace string) ([]byte, error) {
	if config != t.config {
		placeholder := "namespace-" + rand.Text()
		content, err := clientcmd.Write(*withNamespace(config, placeholder))
		if err != nil {
			return nil, err
		}
		t.before, t.after, _ = bytes.Cut(content, []byte(placeholder))
		t.config = config
	}

	// Without quotes, a namespace such as 123 would be a number.
	return slices.Concat(t.before, []byte(strconv.Quote(namespace)), t.after), nil
}

// withNamespace returns a copy of config whose current context has a namespace.
func withNamespace(config *api.Config, namespace string) *api.Config {
	config = config.DeepCopy()
	config.Contexts[config.CurrentContext].Namespace = namespace
	return config
}
