// Package dashserver serves the dashboard of a command.
package dashserver

import (
	"context"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Flags are the flags of commands that can show themselves in a browser.
type Flags struct {
	Addr    string
	actions bool
	hosts   []string
}

// AddFlags adds --dash, --dash-actions and --dash-host to a command. The
// arguments addr and actions are the defaults of the first two.
func AddFlags(env *cmdutil.Env, cmd *cobra.Command, addr string, actions bool) *Flags {
	f := &Flags{}
	cmd.Flags().StringVar(&f.Addr, "dash", addr, env.Pick(
		"Serve a dashboard at this `address`; port 0 takes a free port, off serves none",
		"在此`地址`提供仪表盘，HOST:PORT；端口 0 表示任选空闲端口，off 表示不提供"))
	cmd.Flags().BoolVar(&f.actions, "dash-actions", actions, env.Pick(
		"Allow the dashboard to requeue keys; this needs the token in the printed address",
		"允许在仪表盘上重新入队；需要打印出的地址中的令牌"))
	cmd.Flags().StringSliceVar(&f.hosts, "dash-host", nil, env.Pick(
		"Further host `name` of the dashboard, such as that of a Service or a proxy; may be repeated",
		"仪表盘的其他`主机名`，如 Service 或代理的名字；可重复"))
	return f
}

// Server is a running dashboard server.
type Server struct {
	*dash.Dashboard
	// Url is the address to open in a browser. If actions are allowed, it
	// includes their token.
	Url string
	// Close stops the server and disconnects its open pages.
	Close func()
}

// Start serves a dashboard. If the dashboard is off, it returns a Server whose
// Dashboard is nil and whose Close does nothing.
func Start(env *cmdutil.Env, cmd *cobra.Command, f *Flags, program string) (*Server, error) {
	if f.Addr == "" || f.Addr == "off" {
		switch {
		case f.actions && cmd.Flags().Changed("dash-actions"):
			return nil, cmdutil.UsageError(
				env.Say(text.DashFlagAlone, "flag", "--dash-actions"), env.TryHelp(cmd))
		case len(f.hosts) > 0:
			return nil, cmdutil.UsageError(
				env.Say(text.DashFlagAlone, "flag", "--dash-host"), env.TryHelp(cmd))
		}
		return &Server{Close: func() {}}, nil
	}

	for _, name := range f.hosts {
		if name == "" || strings.ContainsAny(name, ":/") {
			return nil, cmdutil.UsageError(
				env.Say(text.BadDashHost, "host", strconv.Quote(name)),
				cmd.CommandPath()+" --dash-host dash.example.com")
		}
	}
	host, port, err := net.SplitHostPort(f.Addr)
	if err != nil {
		return nil, cmdutil.UsageError(
			env.Say(text.BadDashAddr, "addr", f.Addr), cmd.CommandPath()+" --dash 127.0.0.1:8088")
	}
	if host == "" {
		// Other machines get access only if the user gives an explicit address.
		host = "127.0.0.1"
	}

	listener, err := net.Listen("tcp", net.JoinHostPort(host, port))
	if err != nil {
		return nil, cmdutil.NewFailure(
			env.Say(text.NoDashAddr, "reason", err.Error()), env.Say(text.TryDashPort), err)
	}

	// Besides the names of --dash-host, the dashboard answers to the address on
	// which it listens and to the name of the machine.
	names := append(f.hosts, host)
	if name, err := os.Hostname(); err == nil {
		names = append(names, name)
	}
	b := &Server{
		Dashboard: dash.New(dash.Options{Program: program, Actions: f.actions, Hosts: names}),
	}

	address := listener.Addr().(*net.TCPAddr)
	b.Url = "http://" + address.String() + "/"
	if address.IP.IsUnspecified() {
		b.Url = "http://localhost:" + strconv.Itoa(address.Port) + "/"
	}
	if f.actions {
		b.Url += "#token=" + b.Token()
	}

	b.Close = env.Serve(listener, b)
	return b, nil
}

// ShowMissing shows a resource type that the server does not have, until ctx ends.
func (b *Server) ShowMissing(ctx context.Context, resource, namespace string, reason error) {
	missing := telemetry.Informer{
		Kind: kube.Kind{
			GVR:        schema.ParseGroupResource(resource).WithVersion(""),
			Namespaced: true,
		},
		Options: listwatch.Options{Namespace: namespace},
		Status: informer.Status{Reflector: reflector.Status{
			Phase:   reflector.PhaseWaiting,
			Failing: time.Now(),
			Reason:  &watch.Error{Type: watch.ErrorNotFound, Message: reason.Error()},
		}},
	}
	b.ShowInformer(ctx, func() telemetry.Informer { return missing })
}

// Announce prints the address of the dashboard, and shows the version of the
// server on it.
func (b *Server) Announce(ctx context.Context, env *cmdutil.Env, client *kube.Client) {
	if b.Dashboard != nil {
		go b.AskServer(ctx, client)
		env.LogMessage(text.Dashboard, "url", b.Url)
	}
}
