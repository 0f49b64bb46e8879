// Package inspect implements "hark inspect", which prints a dashboard.
package inspect

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/dashapi"
)

// NewCommand returns the command "hark inspect".
func NewCommand(env *cmdutil.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "inspect ADDR [KEY] [flags]",
		Short:   env.Say(text.InspectShort),
		Long:    env.Say(text.InspectLong),
		Example: env.Say(text.InspectExamples, "command", env.ProgramName),
	}
	format := cmdutil.AddFormatFlag(env, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := env.CheckFormat(cmd, *format); err != nil {
			return err
		}
		if len(args) > 2 {
			return cmdutil.UsageError(
				env.Say(text.TooMany, "command", cmd.CommandPath(), "value", strings.Join(args[2:], " ")),
				env.TryHelp(cmd))
		}

		reader, err := newDashReader(env, cmd, args)
		if err != nil {
			return err
		}
		if len(args) == 2 {
			return reader.inspectKey(cmd.Context(), args[1], *format)
		}
		return reader.printOverview(cmd.Context(), *format)
	}
	return cmd
}

// dashReader reads a dashboard.
type dashReader struct {
	env    *cmdutil.Env
	base   *url.URL
	client *http.Client
}

// newDashReader returns a reader for the address that is the first argument.
func newDashReader(env *cmdutil.Env, cmd *cobra.Command, args []string) (*dashReader, error) {
	if len(args) == 0 {
		return nil, cmdutil.UsageError(
			env.Say(text.NoDashGiven),
			env.Say(text.TryDashGiven, "command", cmd.CommandPath()))
	}

	addr := args[0]
	if !strings.Contains(addr, "://") {
		addr = "http://" + addr
	}
	base, err := url.Parse(addr)
	if err != nil || base.Host == "" || base.Scheme != "http" && base.Scheme != "https" {
		return nil, cmdutil.UsageError(
			env.Say(text.BadDashURL, "addr", args[0]),
			env.Say(text.TryDashGiven, "command", cmd.CommandPath()))
	}

	base.Fragment = ""
	base.RawQuery = "" // the printed address may have a token
	base.Path = strings.TrimSuffix(base.Path, "/") + "/"
	return &dashReader{
		env:    env,
		base:   base,
		client: &http.Client{Timeout: connect.DefaultTimeout},
	}, nil
}

// fetchJSON requests a path and decodes the response into document. It also
// returns the raw JSON.
func (r *dashReader) fetchJSON(
	ctx context.Context, path string, document any,
) (json.RawMessage, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.base.String()+path, nil)
	if err != nil {
		return nil, err
	}

	defer r.env.SayIfSlow(text.WaitingForAnswer, "server", r.base.Host)()
	answer, err := r.client.Do(request)
	if err != nil {
		return nil, r.unreachableError(ctx, err)
	}
	defer answer.Body.Close()

	// A dashboard reports even its errors as JSON, so any other response is
	// taken to come from a different kind of server.
	var raw json.RawMessage
	if json.NewDecoder(answer.Body).Decode(&raw) != nil {
		return nil, r.noDashboardError()
	}
	if answer.StatusCode != http.StatusOK {
		var refusal struct{ Error string }
		if json.Unmarshal(raw, &refusal) != nil || refusal.Error == "" {
			return nil, r.noDashboardError()
		}
		return nil, cmdutil.NewFailure(refusal.Error, "", nil)
	}
	if json.Unmarshal(raw, document) != nil {
		return nil, r.noDashboardError()
	}
	return raw, nil
}

func (r *dashReader) unreachableError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}

	reason := err.Error()
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		reason = wrapped.Err.Error()
	}
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		reason = connect.ErrNoAnswer.Error()
	}
	return cmdutil.NewFailure(
		r.env.Say(text.NoDashThere, "addr", r.base.Host, "reason", reason),
		r.env.Say(text.TryDashRuns),
		err)
}

func (r *dashReader) noDashboardError() error {
	return cmdutil.NewFailure(
		r.env.Say(text.NoDashboard, "addr", r.base.Host),
		r.env.Say(text.TryDashRuns),
		nil)
}

func (r *dashReader) fetchStatus(ctx context.Context) (*dashapi.Status, json.RawMessage, error) {
	var status dashapi.Status
	raw, err := r.fetchJSON(ctx, "api/state", &status)
	if err == nil && status.Schema != dashapi.Schema {
		err = r.noDashboardError()
	}
	return &status, raw, err
}

// printOverview prints the state of all controllers and informers.
func (r *dashReader) printOverview(ctx context.Context, format string) error {
	if format == "json" {
		_, raw, err := r.fetchStatus(ctx)
		if err != nil {
			return err
		}
		return cmdutil.WriteJSON(r.env.Stdout, raw)
	}

	lines, err := r.overviewPage(ctx)
	if err != nil {
		return err
	}
	return printLines(r.env, lines)
}

// overviewPage returns the lines of the overview, with the first failing keys
// and the stacks of the reconciles that occupy all workers.
func (r *dashReader) overviewPage(ctx context.Context) ([]string, error) {
	status, _, err := r.fetchStatus(ctx)
	if err != nil {
		return nil, err
	}

	var failing dashapi.KeyList
	const failingPath = "api/keys?state=parked,failing,waiting&limit=10"
	if _, err := r.fetchJSON(ctx, failingPath, &failing); err != nil {
		return nil, err
	}
	lines := formatOverview(r.env, status, failing.Keys)
	for _, a := range slices.Concat(status.Attention, status.Notices) {
		for _, id := range a.Running {
			var key dashapi.KeyDetails
			// An error is ignored, because the reconcile may have ended by now.
			if _, err := r.fetchJSON(ctx, "api/keys/"+id, &key); err == nil && key.Stack != "" {
				lines = append(lines, formatStack(r.env.Say(text.HeadStack)+" "+id, key.Stack)...)
			}
		}
	}
	return lines, nil
}

// printLines writes lines without the characters that control a terminal.
func printLines(env *cmdutil.Env, lines []string) error {
	for i, line := range lines {
		lines[i] = text.Printable(line)
	}
	_, err := fmt.Fprintln(env.Stdout, strings.Join(lines, "\n"))
	return err
}

// inspectKey prints the details of a key. The argument is
// CONTROLLER/NAMESPACE/NAME, or a part of it that matches only one key.
func (r *dashReader) inspectKey(ctx context.Context, key, format string) error {
	id := key

	// The object may be newer than the dashboard's snapshot, so the first
	// request asks for a fresh one.
	query := "?fresh=true"
	if strings.Count(key, "/") < 2 {
		var list dashapi.KeyList
		search := "&limit=500&sort=key&q=" + url.QueryEscape(strings.ToLower(key))
		if _, err := r.fetchJSON(ctx, "api/keys"+query+search, &list); err != nil {
			return err
		}
		query = ""
		var alike []string
		for _, k := range list.Keys {
			if strings.HasSuffix(k.ID, "/"+key) {
				alike = append(alike, k.ID)
			}
		}

		switch len(alike) {
		case 0:
			try := ""
			if list.Next != "" { // it may be on a later page
				try = r.env.Say(text.TryFullKey)
			}
			return cmdutil.NewFailure(r.explainUnknownKey(ctx, key), try, nil)
		case 1:
			id = alike[0]
		default:
			return cmdutil.NewFailure(
				r.env.Say(text.ManyKeys, "key", key),
				strings.Join(alike[:min(len(alike), 5)], ", "),
				nil)
		}
	}

	var details dashapi.KeyDetails
	raw, err := r.fetchJSON(ctx, "api/keys/"+(&url.URL{Path: id}).EscapedPath()+query, &details)
	if err != nil {
		return err
	}
	if format == "json" {
		return cmdutil.WriteJSON(r.env.Stdout, raw)
	}

	again, err := r.describeNextRun(ctx, &details)
	if err != nil {
		return err
	}
	return printLines(r.env, formatKeyDetails(r.env, &details, again))
}

// explainUnknownKey says that a key is not known, and names the first thing that
// may hide its object from the dashboard.
func (r *dashReader) explainUnknownKey(ctx context.Context, key string) string {
	unknown := r.env.Say(text.NoSuchKey, "key", key)
	status, _, err := r.fetchStatus(ctx)
	if err != nil {
		return unknown
	}

	hiding := []string{"unobserved", "not-elected", "starting", "stopped"}
	for _, a := range slices.Concat(status.Attention, status.Notices) {
		if a.Informer == "" && !slices.Contains(hiding, a.Code) {
			continue
		}
		reason := describeProblem(r.env, &a)
		if a.Error != "" {
			reason += r.env.Lang.Colon() + cmdutil.OneLine(a.Error)
		}
		return r.env.Say(text.KeyMayExist, "problem", unknown, "reason", text.Printable(reason))
	}
	return unknown
}

// describeNextRun says when a parked key runs again. It returns "" for other keys.
func (r *dashReader) describeNextRun(ctx context.Context, k *dashapi.KeyDetails) (string, error) {
	if k.State != "parked" {
		return "", nil
	}
	status, _, err := r.fetchStatus(ctx)
	if err != nil || len(status.Actions) == 0 {
		return r.env.Say(text.AgainIfChanged), err
	}
	return r.env.Say(text.AgainByHand,
		"url", r.base.String()+"#/keys/"+(&url.URL{Path: k.ID}).EscapedPath()), nil
}
