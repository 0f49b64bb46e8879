package binaries

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"

	"k8s.io/client-go/applyconfigurations"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/harktest/apiserver"
)

// runAPIServer serves the Kubernetes API until the context ends.
func runAPIServer(ctx context.Context, f flags, stderr io.Writer) error {
	for _, notice := range f.ignoredFlagNotices() {
		fmt.Fprintln(stderr, "kube-apiserver of hark:", notice)
	}
	certificate, err := f.loadCertificate()
	if err != nil {
		return err
	}
	// The first write needs this converter. Creating it takes 100 ms, once in a
	// process, and leaves 10 MB of garbage.
	go func() {
		applyconfigurations.NewTypeConverter(scheme.Scheme)
		debug.FreeOSMemory()
	}()
	versions, unknown := splitRuntimeConfig(f["runtime-config"])
	for _, version := range unknown {
		fmt.Fprintf(stderr, "kube-apiserver of hark: --runtime-config=%s does nothing: the version is not known\n", version)
	}
	_, err = harktest.New(harktest.Options{
		Addr:        net.JoinHostPort(f.lastValue("bind-address", "127.0.0.1"), f.lastValue("secure-port", "6443")),
		TLS:         true,
		Certificate: certificate,

		Extend:             apiserver.Extend,
		SystemObjects:      true,
		TrackManagedFields: true,
		RuntimeConfig:      versions,
	})
	if err != nil {
		return err
	}
	<-ctx.Done()
	// Connections end with the process. Nothing here has to be saved.
	return nil
}

// splitRuntimeConfig divides the values of --runtime-config into those that harktest
// supports and the others.
func splitRuntimeConfig(values []string) (served string, unknown []string) {
	var known []string
	for version := range strings.SplitSeq(strings.Join(values, ","), ",") {
		trial, err := harktest.New(harktest.Options{InMemory: true, RuntimeConfig: version})
		if err != nil {
			unknown = append(unknown, version)
			continue
		}
		trial.Close()
		if version != "" {
			known = append(known, version)
		}
	}
	return strings.Join(known, ","), unknown
}

// loadCertificate loads the server's certificate. It returns nil if no flag names one
// and --cert-dir has none.
func (f flags) loadCertificate() (*tls.Certificate, error) {
	folder := f.lastValue("cert-dir", "")
	cert, key := f.lastValue("tls-cert-file", ""), f.lastValue("tls-private-key-file", "")
	named := cert != ""
	if !named {
		if folder == "" {
			return nil, nil
		}
		cert, key = filepath.Join(folder, "apiserver.crt"), filepath.Join(folder, "apiserver.key")
	}
	pair, err := tls.LoadX509KeyPair(cert, key)
	if errors.Is(err, fs.ErrNotExist) && !named {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &pair, nil
}

// knownFlags has the flags that have an effect, and the flags that make no difference
// to a test.
var knownFlags = []string{
	"bind-address", "secure-port", "cert-dir", "tls-cert-file", "tls-private-key-file", "runtime-config",
	"advertise-address", "insecure-port", "insecure-bind-address", "external-hostname", "v", "vmodule", "logging-format",
	"etcd-servers", "etcd-prefix", "etcd-cafile", "etcd-certfile", "etcd-keyfile", "storage-backend", "watch-cache",
	"client-ca-file", "token-auth-file", "allow-privileged", "service-cluster-ip-range", "service-account-issuer",
	"service-account-key-file", "service-account-signing-key-file", "api-audiences", "event-ttl", "profiling",
	"max-requests-inflight", "max-mutating-requests-inflight", "enable-priority-and-fairness", "request-timeout", "shutdown-delay-duration",
	"requestheader-client-ca-file", "requestheader-username-headers", "requestheader-group-headers", "requestheader-extra-headers-prefix",
	"requestheader-allowed-names", "proxy-client-cert-file", "proxy-client-key-file", "kubelet-client-certificate", "kubelet-client-key",
}

// ignoredFlagNotices returns a notice for each flag that has no effect here and could change
// the result of a test.
func (f flags) ignoredFlagNotices() []string {
	var notices []string
	for name, values := range f {
		value := strings.Join(values, ",")
		switch {
		case slices.Contains(knownFlags, name):
		case name == "disable-admission-plugins" && value == "ServiceAccount": // harktest has no such plugin
		case name == "authorization-mode":
			if strings.Contains(value, "ABAC") || strings.Contains(value, "Webhook") {
				notices = append(notices, fmt.Sprintf("--%s=%s does nothing: everybody may do everything", name, value))
			}
		default:
			notices = append(notices, fmt.Sprintf("--%s=%s does nothing", name, value))
		}
	}
	slices.Sort(notices)
	return notices
}
