package cli

import (
	"context"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/dash"
	"github.com/gocampus/hark/watch"
)

// dashFlags are the flags of commands that can show themselves in a browser.
type dashFlags struct {
	addr    string
	actions bool
	hosts   []string
}

func addDashFlags(cmd *cobra.Command, addr string, actions bool) *dashFlags {
	f := &dashFlags{}
	cmd.Flags().StringVar(&f.addr, "dash", addr, "")
	cmd.Flags().BoolVar(&f.actions, "dash-actions", actions, "")
	cmd.Flags().StringSliceVar(&f.hosts, "dash-host", nil, "")
	return f
}

// board is a running dashboard server.
type board struct {
	*dash.Dashboard
	url    string // with the token, where there are actions
	server *http.Server
}

// openDash serves a dashboard. If the dashboard is off, it returns a board whose
// Dashboard is nil.
func (s *session) openDash(cmd *cobra.Command, f *dashFlags, program string) (*board, error) {
	if f.addr == "" || f.addr == "off" {
		switch {
		case f.actions && cmd.Flags().Changed("dash-actions"):
			return nil, usageError(s.say(text.DashFlagAlone, "flag", "--dash-actions"), s.tryHelp(cmd))
		case len(f.hosts) > 0:
			return nil, usageError(s.say(text.DashFlagAlone, "flag", "--dash-host"), s.tryHelp(cmd))
		}
		return &board{}, nil
	}
	for _, name := range f.hosts {
		if name == "" || strings.ContainsAny(name, ":/") {
			return nil, usageError(s.say(text.BadDashHost, "host", strconv.Quote(name)), cmd.CommandPath()+" --dash-host dash.example.com")
		}
	}
	host, port, err := net.SplitHostPort(f.addr)
	if err != nil {
		return nil, usageError(s.say(text.BadDashAddr, "addr", f.addr), cmd.CommandPath()+" --dash 127.0.0.1:8088")
	}
	if host == "" {
		host = "127.0.0.1" // other machines get access only with an explicit address
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(host, port))
	if err != nil {
		return nil, newFailure(s.say(text.NoDashAddr, "reason", err.Error()), s.say(text.TryDashPort), err)
	}
	names := append(f.hosts, host)
	if name, err := os.Hostname(); err == nil {
		names = append(names, name)
	}
	b := &board{Dashboard: dash.New(dash.Options{Program: program, Actions: f.actions, Hosts: names})}
	address := listener.Addr().(*net.TCPAddr)
	b.url = "http://" + address.String() + "/"
	if address.IP.IsUnspecified() {
		b.url = "http://localhost:" + strconv.Itoa(address.Port) + "/"
	}
	if f.actions {
		b.url += "#token=" + b.Token()
	}
	b.server = &http.Server{Handler: b, ReadTimeout: 10 * time.Second, IdleTimeout: time.Minute}
	go func() {
		_ = b.server.Serve(listener) // until close
	}()
	return b, nil
}

// close ends the dashboard and its open pages.
func (b *board) close() {
	if b.server != nil {
		_ = b.server.Close() // of a listener that nobody uses any more
	}
}

// showMissing shows a resource type that the server does not have, until ctx ends.
func (b *board) showMissing(ctx context.Context, resource, namespace string, reason error) {
	if b == nil {
		return
	}
	missing := observe.Informer{
		Kind:    kube.Kind{GVR: schema.ParseGroupResource(resource).WithVersion(""), Namespaced: true},
		Options: kube.SourceOptions{Namespace: namespace},
		Status: informer.Status{Reflector: watch.Status{
			Phase: watch.PhaseWaiting, Failing: time.Now(), Reason: &watch.Error{Kind: watch.KindNotFound, Message: reason.Error()},
		}},
	}
	b.ShowInformer(ctx, func() observe.Informer { return missing })
}

// show returns a function that shows an informer.
func (b *board) show(kind kube.Kind, o kube.SourceOptions, i *informer.Informer) func(context.Context) {
	return func(ctx context.Context) {
		b.ShowInformer(ctx, func() observe.Informer { return observe.Informer{Kind: kind, Options: o, Status: i.Status()} })
	}
}
