// Package dashserver serves the dashboard of a command: a web page that shows
// the state of its informers and queues.
package dashserver

import (
	"context"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
)

// Flags holds the flags that configure the dashboard.
type Flags struct {
	Addr    string   // --dash: HOST:PORT, or "" or "off" for no dashboard
	actions bool     // --dash-actions
	hosts   []string // --dash-host
}

// Defaults holds a command's defaults for the flags. With the zero value, there
// is no dashboard unless the user asks for one.
type Defaults struct {
	Addr    string // of --dash
	Actions bool   // of --dash-actions
}

// AddFlags adds --dash, --dash-actions and --dash-host to a command.
func AddFlags(env *cmdutil.Env, cmd *cobra.Command, defaults Defaults) *Flags {
	f := &Flags{}
	cmd.Flags().StringVar(&f.Addr, "dash", defaults.Addr, env.Pick(
		"Serve a dashboard at this `address`; port 0 takes a free port, off serves none",
		"在此`地址`提供仪表盘，HOST:PORT；端口 0 表示任选空闲端口，off 表示不提供"))
	cmd.Flags().BoolVar(&f.actions, "dash-actions", defaults.Actions, env.Pick(
		"Allow the dashboard to requeue keys; this needs the token in the printed address",
		"允许在仪表盘上重新入队；需要打印出的地址中的令牌"))
	cmd.Flags().StringSliceVar(&f.hosts, "dash-host", nil, env.Pick(
		"Further host `name` of the dashboard, such as that of a Service or a proxy; may be repeated",
		"仪表盘的其他`主机名`，如 Service 或代理的名字；可重复"))
	return f
}

// Server is a running dashboard server.
type Server struct {
	// Dashboard is nil if the dashboard is off. Close, ShowMissing and Announce
	// can be called all the same.
	*dash.Dashboard
	// URL is the address to open in a browser. If actions are allowed, it
	// includes their token.
	URL string
	// Close stops the server and disconnects its open pages.
	Close func()
}

// Start serves a dashboard. If the dashboard is off, it returns a Server whose
// Dashboard is nil and whose Close does nothing. program is the name that the
// dashboard shows.
func Start(env *cmdutil.Env, cmd *cobra.Command, f *Flags, program string) (*Server, error) {
	if f.Addr == "" || f.Addr == "off" {
		if flag := f.dependentFlag(cmd); flag != "" {
			message := env.Say(text.FlagNeedsDash, "flag", flag)
			return nil, cmdutil.UsageError(message, env.TryHelp(cmd))
		}
		return &Server{Close: func() {}}, nil
	}

	if err := f.checkHosts(env, cmd); err != nil {
		return nil, err
	}
	host, port, err := f.splitAddr(env, cmd)
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(host, port))
	if err != nil {
		message := env.Say(text.DashListenFailed, "reason", err.Error())
		return nil, cmdutil.NewFailure(message, env.Say(text.TryDashPort), err)
	}

	options := dash.Options{Program: program, Actions: f.actions, Hosts: f.allowedHosts(host)}
	s := &Server{Dashboard: dash.New(options), URL: browserURL(listener)}
	if f.actions {
		s.URL += "#token=" + s.Token()
	}
	s.Close = env.Serve(listener, s)
	return s, nil
}

// dependentFlag returns a flag on the command line that makes no sense without
// a dashboard, or "" if there is none.
func (f *Flags) dependentFlag(cmd *cobra.Command) string {
	switch {
	case f.actions && cmd.Flags().Changed("dash-actions"):
		// A command may allow actions by default, which is no mistake of the user.
		return "--dash-actions"
	case len(f.hosts) > 0:
		return "--dash-host"
	}
	return ""
}

// checkHosts returns a usage error unless each --dash-host is a plain host name,
// without a scheme, port or path.
func (f *Flags) checkHosts(env *cmdutil.Env, cmd *cobra.Command) error {
	for _, name := range f.hosts {
		if name == "" || strings.ContainsAny(name, ":/") {
			message := env.Say(text.BadDashHost, "host", strconv.Quote(name))
			return cmdutil.UsageError(message, cmd.CommandPath()+" --dash-host dash.example.com")
		}
	}
	return nil
}

// splitAddr returns the host and the port to listen on, or a usage error.
func (f *Flags) splitAddr(env *cmdutil.Env, cmd *cobra.Command) (host, port string, err error) {
	host, port, err = net.SplitHostPort(f.Addr)
	if err != nil {
		message := env.Say(text.BadDashAddr, "addr", f.Addr)
		return "", "", cmdutil.UsageError(message, cmd.CommandPath()+" --dash 127.0.0.1:8088")
	}
	if host == "" {
		// Other machines get access only if the user gives an explicit address.
		host = "127.0.0.1"
	}
	return host, port, nil
}

// allowedHosts returns the host names that the dashboard accepts in a request:
// those of --dash-host, the host on which it listens, and the name of the
// machine. The dashboard also accepts localhost and IP addresses, and rejects
// other names to prevent DNS rebinding.
func (f *Flags) allowedHosts(listenHost string) []string {
	names := append(slices.Clone(f.hosts), listenHost)
	if name, err := os.Hostname(); err == nil {
		names = append(names, name)
	}
	return names
}

// browserURL returns the URL at which a browser on this machine reaches a TCP
// listener.
func browserURL(listener net.Listener) string {
	address := listener.Addr().(*net.TCPAddr)
	if address.IP.IsUnspecified() {
		return "http://localhost:" + strconv.Itoa(address.Port) + "/"
	}
	return "http://" + address.String() + "/"
}

// ShowMissing shows a resource type that the API server does not have, until
// ctx ends. There is no informer for it yet, so it reports the status that a
// waiting informer would have. It does nothing if the dashboard is off.
func (s *Server) ShowMissing(ctx context.Context, resource, namespace string, reason error) {
	missing := telemetry.Informer{
		Kind: kube.Kind{
			GVR:        schema.ParseGroupResource(resource).WithVersion(""),
			Namespaced: true, // unknown so far, and assumed
		},
		Options: listwatch.Options{Namespace: namespace},
		Reflector: reflector.Status{
			Phase:   reflector.PhaseWaiting,
			Failing: time.Now(),
			Reason:  &watcherr.Error{Type: watcherr.NotFound, Message: reason.Error()},
		},
	}
	s.ShowInformer(ctx, func() telemetry.Informer { return missing })
}

// Announce prints the address of the dashboard, and fetches the version of the
// API server for it in the background. It does nothing if the dashboard is off.
func (s *Server) Announce(ctx context.Context, env *cmdutil.Env, client *kube.Client) {
	if s.Dashboard != nil {
		go s.AskServer(ctx, client)
		env.LogMessage(text.DashboardURL, "url", s.URL)
	}
}
