// Package inspect implements "hark inspect", which prints the dashboard of a
// running program as text.
//
// The command fetches the JSON documents of package dashapi, and prints one of
// two pages: the overview (overview.go), or the details of one key (key.go). A
// key names an object that a controller reconciles, and its ID is
// CONTROLLER/NAMESPACE/NAME. Package dashapi also defines the paths, parameters
// and codes that appear here as strings.
package inspect

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/client/neterr"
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
	if strings.HasPrefix(addr, ":") {
		addr = "127.0.0.1" + addr // as for --dash
	}
	if !strings.Contains(addr, "://") {
		addr = "http://" + addr
	}
	base, err := url.Parse(addr)
	if err != nil || !isHTTP(base) {
		return nil, cmdutil.UsageError(
			env.Say(text.BadDashURL, "addr", connection.RedactAddress(args[0])),
			env.Say(text.TryDashAddr, "command", cmd.CommandPath()))
	}

	// Paths are appended to base, so nothing may follow its own path. For
	// example, the address that hark prints may end in #token=..., which is not
	// needed for reading.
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

// maxAnswerMiB limits the body of a response, after decompression. The largest
// document of a dashboard is a page of 500 keys with their errors and diffs,
// which takes less than half of that.
const maxAnswerMiB = 32

// fetchJSON requests a path below r.base, and decodes the response into
// document. It also returns the raw JSON, for -o json. If the dashboard answers
// with an error, the result is a failure with the dashboard's own text.
func (r *dashReader) fetchJSON(
	ctx context.Context, path string, document any,
) (json.RawMessage, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.base.String()+path, nil)
	if err != nil {
		return nil, err
	}

	stopNotice := r.env.SayIfSlow(text.WaitingForAnswer, "server", r.base.Host)
	defer stopNotice()

	response, err := r.client.Do(request)
	if err != nil {
		return nil, r.unreachableError(ctx, err)
	}
	defer response.Body.Close()

	// A dashboard reports even its errors as JSON, so any other response is
	// taken to come from a different kind of server.
	var raw json.RawMessage
	err = json.NewDecoder(http.MaxBytesReader(nil, response.Body, maxAnswerMiB<<20)).Decode(&raw)
	if _, isTooLarge := errors.AsType[*http.MaxBytesError](err); isTooLarge {
		problem := r.env.Say(text.DashAnswerTooLarge,
			"addr", r.base.Host, "limit", fmt.Sprint(maxAnswerMiB))
		return nil, cmdutil.NewFailure(problem, r.env.Say(text.TryPrintedDashAddr), nil)
	}
	if err != nil {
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

	// A url.Error repeats the address, and the text of a timeout describes the
	// internals of net/http, so both are replaced by something shorter.
	reason := err.Error()
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		reason = wrapped.Err.Error()
	}
	if neterr.IsTimeout(err) {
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
	if err != nil {
		return nil, nil, err
	}
	if status.Schema != dashapi.Schema {
		return nil, nil, r.noDashboardError()
	}
	return &status, raw, nil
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

// fetchOverview returns the lines of the overview. They end with a table of the
// first keys that fail or wait for the cluster, and with the stacks that
// fetchStacks returns.
func (r *dashReader) fetchOverview(ctx context.Context) ([]string, error) {
	status, _, err := r.fetchStatus(ctx)
	if err != nil {
		return nil, err
	}

	var failing dashapi.KeyList
	const failingPath = "api/keys?limit=10&state=parked,failing,waiting,abandoned"
	if _, err := r.fetchJSON(ctx, failingPath, &failing); err != nil {
		return nil, err
	}
	lines := formatOverview(r.env, status, failing.Keys)
	return append(lines, r.fetchStacks(ctx, status)...), nil
}

// fetchStacks shows where reconciles hang if they occupy all workers of a
// controller. The status then names the first of their keys in
// Attention.Running. fetchStacks returns the stacks of these keys, each below a
// heading.
func (r *dashReader) fetchStacks(ctx context.Context, status *dashapi.Status) (lines []string) {
	for _, a := range slices.Concat(status.Attention, status.Notices) {
		for _, id := range a.Running {
			var details dashapi.KeyDetails
			if _, err := r.fetchJSON(ctx, "api/keys/"+escapePath(id), &details); err != nil {
				// The reconcile may have ended by now, and the overview is
				// useful without its stack.
				continue
			}
			if details.Stack != "" {
				heading := r.env.Say(text.HeadStack) + " " + id
				lines = append(lines, formatStack(heading, details.Stack)...)
			}
		}
	}
	return lines
}

// printLines writes lines to stdout. They contain text from the cluster, so it
// first replaces, in place, the characters that could control a terminal.
func printLines(env *cmdutil.Env, lines []string) error {
	for i, line := range lines {
		lines[i] = text.Printable(line)
	}
	_, err := fmt.Fprintln(env.Stdout, strings.Join(lines, "\n"))
	return err
}

// printKey prints the details of a key. arg is the full ID of the key, or
// NAMESPACE/NAME or NAME if only one key ends with that.
func (r *dashReader) printKey(ctx context.Context, arg, format string) error {
	// A dashboard answers from a snapshot of its keys, which may lack an object
	// that was just created. So the first request asks for a fresh one.
	path := "api/keys/" + escapePath(arg) + "?fresh=true"
	if isPartial := strings.Count(arg, "/") < 2; isPartial {
		id, err := r.findKey(ctx, arg)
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

// findKey returns the full ID for arg, which is NAME or NAMESPACE/NAME. It
// searches the dashboard for arg, and fails unless exactly one key on the first
// page of results has that name.
func (r *dashReader) findKey(ctx context.Context, arg string) (id string, err error) {
	// A page of 500 keys is the largest that a dashboard serves.
	path := "api/keys?fresh=true&limit=500&sort=key&q=" + url.QueryEscape(strings.ToLower(arg))
	var list dashapi.KeyList
	if _, err := r.fetchJSON(ctx, path, &list); err != nil {
		return "", err
	}

	// The search also returns keys that have arg in the middle of their name or
	// in their error, so pick those whose ID ends with it.
	var matches []string
	for _, k := range list.Keys {
		if strings.HasSuffix(k.ID, "/"+arg) {
			matches = append(matches, k.ID)
		}
	}

	switch len(matches) {
	case 0:
		advice := ""
		if list.Next != "" { // the key may be on a later page
			advice = r.env.Say(text.TryFullKey)
		}
		return "", cmdutil.NewFailure(r.explainUnknownKey(ctx, arg), advice, nil)
	case 1:
		return matches[0], nil
	default:
		suggestions := strings.Join(matches[:min(len(matches), maxSuggestions)], ", ")
		return "", cmdutil.NewFailure(r.env.Say(text.AmbiguousKey, "key", arg), suggestions, nil)
	}
}

// explainUnknownKey returns the message for an argument that matches no key.
// The object may exist all the same, so if the dashboard reports a condition
// that could hide objects from it, the message names the first such condition.
func (r *dashReader) explainUnknownKey(ctx context.Context, arg string) string {
	unknown := r.env.Say(text.NoSuchKey, "key", arg)
	status, _, err := r.fetchStatus(ctx)
	if err != nil {
		// The status would only add a hint, so its error must not replace the answer.
		return unknown
	}

	// The dashboard may miss an object if an informer has a problem, or if a
	// controller is not observed or not running.
	hidingCodes := []string{"unobserved", "not-elected", "starting", "stopped"}
	for _, a := range slices.Concat(status.Attention, status.Notices) {
		mayHideObjects := a.Informer != "" || slices.Contains(hidingCodes, a.Code)
		if !mayHideObjects {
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

// fetchRetryAdvice says how to retry a parked key, which is one that has failed
// and is not retried by itself. It returns "" for other keys.
func (r *dashReader) fetchRetryAdvice(ctx context.Context, k *dashapi.KeyDetails) (string, error) {
	if k.State != "parked" {
		return "", nil
	}

	// Point to the web page only if the dashboard allows requeuing there.
	status, _, err := r.fetchStatus(ctx)
	if err != nil {
		return "", err
	}
	if len(status.Actions) == 0 {
		return r.env.Say(text.AgainIfChanged), nil
	}
	return r.env.Say(text.AgainByHand, "url", r.base.String()+"#/keys/"+escapePath(k.ID)), nil
}

// escapePath escapes a key's ID for a URL. Unlike url.PathEscape, it keeps the
// slashes.
func escapePath(id string) string { return (&url.URL{Path: id}).EscapedPath() }
