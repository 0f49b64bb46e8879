// Package inspect implements "hark inspect", which prints the dashboard of a
// running program as text.
//
// The command fetches the JSON documents of package dashapi, and prints one of
// two pages: the overview (overview.go), or the details of one key (key.go).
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
			extra := strings.Join(args[2:], " ")
			problem := env.Say(text.TooManyKeys, "command", cmd.CommandPath(), "value", extra)
			return cmdutil.UsageError(problem, env.TryHelp(cmd))
		}

		reader, err := newDashReader(env, cmd, args)
		if err != nil {
			return err
		}
		if len(args) == 2 {
			return reader.printKey(cmd.Context(), args[1], *format)
		}
		return reader.printOverview(cmd.Context(), *format)
	}
	return cmd
}

// dashReader fetches and prints the documents of one dashboard.
type dashReader struct {
	env    *cmdutil.Env
	base   *url.URL // ends with a slash, so that a path can be appended
	client *http.Client
}

// newDashReader returns a reader for the address that is the first argument.
func newDashReader(env *cmdutil.Env, cmd *cobra.Command, args []string) (*dashReader, error) {
	if len(args) == 0 {
		return nil, cmdutil.UsageError(
			env.Say(text.DashAddrMissing),
			env.Say(text.TryDashAddr, "command", cmd.CommandPath()))
	}

	addr := args[0]
	if !strings.Contains(addr, "://") {
		addr = "http://" + addr
	}
	base, err := url.Parse(addr)
	if err != nil || !isHTTP(base) {
		return nil, cmdutil.UsageError(
			env.Say(text.BadDashURL, "addr", args[0]),
			env.Say(text.TryDashAddr, "command", cmd.CommandPath()))
	}

	// The address that the dashboard printed may include a token.
	base.Fragment = ""
	base.RawQuery = ""
	base.Path = strings.TrimSuffix(base.Path, "/") + "/"
	return &dashReader{
		env:    env,
		base:   base,
		client: &http.Client{Timeout: connect.DefaultTimeout},
	}, nil
}

// isHTTP reports whether u is an HTTP or HTTPS URL with a host.
func isHTTP(u *url.URL) bool {
	return u.Host != "" && (u.Scheme == "http" || u.Scheme == "https")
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

	stopWaiting := r.env.SayIfSlow(text.WaitingForAnswer, "server", r.base.Host)
	defer stopWaiting()

	response, err := r.client.Do(request)
	if err != nil {
		return nil, r.unreachableError(ctx, err)
	}
	defer response.Body.Close()

	// A dashboard reports even its errors as JSON, so any other response is
	// taken to come from a different kind of server.
	var raw json.RawMessage
	if json.NewDecoder(response.Body).Decode(&raw) != nil {
		return nil, r.noDashboardError()
	}
	if response.StatusCode != http.StatusOK {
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

// unreachableError explains why a request got no response. If ctx has ended,
// the dashboard is not at fault, and the result is the error of ctx.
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
	problem := r.env.Say(text.DashUnreachable, "addr", r.base.Host, "reason", reason)
	return cmdutil.NewFailure(problem, r.env.Say(text.TryPrintedDashAddr), err)
}

// noDashboardError says that the server at the address is not a dashboard.
func (r *dashReader) noDashboardError() error {
	problem := r.env.Say(text.NotADashboard, "addr", r.base.Host)
	return cmdutil.NewFailure(problem, r.env.Say(text.TryPrintedDashAddr), nil)
}

// fetchStatus returns the document of the overview, both decoded and raw. It
// fails if the document has an unknown schema.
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

	lines, err := r.fetchOverview(ctx)
	if err != nil {
		return err
	}
	return printLines(r.env, lines)
}

// fetchOverview returns the lines of the overview, with the first failing keys
// and the stacks of the reconciles that occupy all workers.
func (r *dashReader) fetchOverview(ctx context.Context) ([]string, error) {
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
	return append(lines, r.fetchStacks(ctx, status)...), nil
}

// fetchStacks returns the stacks of the running reconciles that the problems
// and notices in status name, each below a heading.
func (r *dashReader) fetchStacks(ctx context.Context, status *dashapi.Status) (lines []string) {
	for _, a := range slices.Concat(status.Attention, status.Notices) {
		for _, id := range a.Running {
			var key dashapi.KeyDetails
			// An error is ignored, because the reconcile may have ended by now.
			_, err := r.fetchJSON(ctx, "api/keys/"+escapePath(id), &key)
			if err == nil && key.Stack != "" {
				lines = append(lines, formatStack(r.env.Say(text.HeadStack)+" "+id, key.Stack)...)
			}
		}
	}
	return lines
}

// printLines writes lines without the characters that control a terminal.
func printLines(env *cmdutil.Env, lines []string) error {
	for i, line := range lines {
		lines[i] = text.Printable(line)
	}
	_, err := fmt.Fprintln(env.Stdout, strings.Join(lines, "\n"))
	return err
}

// printKey prints the details of a key. The argument is
// CONTROLLER/NAMESPACE/NAME, or a part of it that matches only one key.
func (r *dashReader) printKey(ctx context.Context, key, format string) error {
	// A dashboard answers from a snapshot of its keys, which may lack an object
	// that was just created. So the first request asks for a fresh one.
	path := "api/keys/" + escapePath(key) + "?fresh=true"
	if isPartial := strings.Count(key, "/") < 2; isPartial {
		id, err := r.findKey(ctx, key)
		if err != nil {
			return err
		}
		path = "api/keys/" + escapePath(id) // findKey refreshed the snapshot
	}

	var details dashapi.KeyDetails
	raw, err := r.fetchJSON(ctx, path, &details)
	if err != nil {
		return err
	}
	if format == "json" {
		return cmdutil.WriteJSON(r.env.Stdout, raw)
	}

	retryAdvice, err := r.fetchRetryAdvice(ctx, &details)
	if err != nil {
		return err
	}
	return printLines(r.env, formatKeyDetails(r.env, &details, retryAdvice))
}

// maxSuggestions is the number of keys that the error for an ambiguous argument
// lists.
const maxSuggestions = 5

// findKey returns the full ID for NAME or NAMESPACE/NAME. It fails unless
// exactly one key matches.
func (r *dashReader) findKey(ctx context.Context, key string) (id string, err error) {
	// A page of 500 keys is the largest that a dashboard serves.
	path := "api/keys?fresh=true&limit=500&sort=key&q=" + url.QueryEscape(strings.ToLower(key))
	var list dashapi.KeyList
	if _, err := r.fetchJSON(ctx, path, &list); err != nil {
		return "", err
	}

	// The search also finds the text in the middle of names, and in errors.
	var matches []string
	for _, k := range list.Keys {
		if strings.HasSuffix(k.ID, "/"+key) {
			matches = append(matches, k.ID)
		}
	}

	switch len(matches) {
	case 0:
		advice := ""
		if list.Next != "" { // the key may be on a later page
			advice = r.env.Say(text.TryFullKey)
		}
		return "", cmdutil.NewFailure(r.explainUnknownKey(ctx, key), advice, nil)
	case 1:
		return matches[0], nil
	default:
		suggestions := strings.Join(matches[:min(len(matches), maxSuggestions)], ", ")
		return "", cmdutil.NewFailure(r.env.Say(text.AmbiguousKey, "key", key), suggestions, nil)
	}
}

// explainUnknownKey says that a key is not known, and names the first thing that
// may hide its object from the dashboard.
func (r *dashReader) explainUnknownKey(ctx context.Context, key string) string {
	unknown := r.env.Say(text.NoSuchKey, "key", key)
	status, _, err := r.fetchStatus(ctx)
	if err != nil {
		// The status would only add a hint, so its error must not replace the answer.
		return unknown
	}

	// The dashboard may miss an object if an informer has a problem, or if a
	// controller is not observed or not running.
	hidingCodes := []string{"unobserved", "not-elected", "starting", "stopped"}
	for _, a := range slices.Concat(status.Attention, status.Notices) {
		if a.Informer == "" && !slices.Contains(hidingCodes, a.Code) {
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

// fetchRetryAdvice says how to retry a parked key, which is one that failed for
// good. It returns "" for other keys.
func (r *dashReader) fetchRetryAdvice(ctx context.Context, k *dashapi.KeyDetails) (string, error) {
	if k.State != "parked" {
		return "", nil
	}

	// Point to the web page only if the dashboard allows requeuing there.
	status, _, err := r.fetchStatus(ctx)
	if err != nil || len(status.Actions) == 0 {
		return r.env.Say(text.AgainIfChanged), err
	}
	return r.env.Say(text.AgainByHand, "url", r.base.String()+"#/keys/"+escapePath(k.ID)), nil
}

// escapePath escapes a key's ID for a URL. Unlike url.PathEscape, it keeps the
// slashes.
func escapePath(id string) string { return (&url.URL{Path: id}).EscapedPath() }
