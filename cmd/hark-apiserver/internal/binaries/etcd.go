package binaries

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"runtime/debug"
	"time"

	"github.com/spf13/pflag"
)

// runEtcd answers questions about its health. The API server keeps its objects itself.
func runEtcd(ctx context.Context, args []string) error {
	flags := pflag.NewFlagSet("etcd", pflag.ContinueOnError)
	flags.ParseErrorsAllowlist.UnknownFlags = true
	addresses := flags.StringSlice("listen-client-urls", []string{"http://localhost:2379"}, "")
	if err := flags.Parse(args); err != nil {
		return err
	}
	for _, address := range *addresses {
		u, err := url.Parse(address)
		if err != nil || u.Host == "" {
			return fmt.Errorf("--listen-client-urls: no URL: %q", address)
		}
		if u.Scheme != "http" {
			return fmt.Errorf("--listen-client-urls: %s: only http is served", address)
		}
		listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", u.Host)
		if err != nil {
			return err
		}
		server := &http.Server{Handler: http.HandlerFunc(serveFakeEtcd), ReadTimeout: 10 * time.Second}
		defer server.Close()
		go func() {
			if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
				panic(err)
			}
		}()
	}
	debug.FreeOSMemory()
	<-ctx.Done()
	return nil
}

func serveFakeEtcd(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	switch r.URL.Path {
	case "/health", "/readyz", "/livez":
		fmt.Fprint(w, `{"health":"true","reason":""}`)
	case "/version":
		fmt.Fprint(w, `{"etcdserver":"3.7.3","etcdcluster":"3.7.0"}`)
	default:
		http.Error(w, "the kube-apiserver of hark keeps its objects itself: there is nothing in this etcd", http.StatusNotImplemented)
	}
}
