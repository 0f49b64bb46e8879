package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/dashapi"
)

// newInspect is "hark inspect".
func newInspect(s *session) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "inspect ADDR [KEY] [flags]",
		Short:   s.say(text.InspectShort),
		Long:    s.say(text.InspectLong),
		Example: s.say(text.InspectExamples, "command", s.command),
	}
	format := addFormatFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := s.checkFormat(cmd, *format); err != nil {
			return err
		}
		if len(args) > 2 {
			return usageError(s.say(text.TooMany, "command", cmd.CommandPath(), "value", strings.Join(args[2:], " ")), s.tryHelp(cmd))
		}
		reader, err := s.dashReader(cmd, args)
		if err != nil {
			return err
		}
		if len(args) == 2 {
			return reader.inspectKey(cmd.Context(), args[1], *format)
		}
		return reader.inspect(cmd.Context(), *format)
	}
	return cmd
}

// dashReader reads a dashboard.
type dashReader struct {
	session *session
	base    *url.URL
	client  *http.Client
}

// dashReader returns a reader for the address that is the first argument.
func (s *session) dashReader(cmd *cobra.Command, args []string) (*dashReader, error) {
	if len(args) == 0 {
		return nil, usageError(s.say(text.NoDashGiven), s.say(text.TryDashGiven, "command", cmd.CommandPath()))
	}
	addr := args[0]
	if !strings.Contains(addr, "://") {
		addr = "http://" + addr
	}
	base, err := url.Parse(addr)
	if err != nil || base.Host == "" || base.Scheme != "http" && base.Scheme != "https" {
		return nil, usageError(s.say(text.BadDashURL, "addr", args[0]), s.say(text.TryDashGiven, "command", cmd.CommandPath()))
	}
	base.Fragment, base.RawQuery = "", "" // the printed address may have a token
	base.Path = strings.TrimSuffix(base.Path, "/") + "/"
	return &dashReader{session: s, base: base, client: &http.Client{Timeout: connectTimeout}}, nil
}

// read reads a document. It returns the JSON, too.
func (r *dashReader) read(ctx context.Context, path string, document any) (json.RawMessage, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.base.String()+path, nil)
	if err != nil {
		return nil, err
	}
	answer, err := r.client.Do(request)
	if err != nil {
		return nil, r.unreachable(ctx, err)
	}
	defer answer.Body.Close()
	var raw json.RawMessage
	if json.NewDecoder(answer.Body).Decode(&raw) != nil {
		return nil, r.noDashboard()
	}
	if answer.StatusCode != http.StatusOK {
		var refusal struct{ Error string }
		if json.Unmarshal(raw, &refusal) != nil || refusal.Error == "" {
			return nil, r.noDashboard()
		}
		return nil, newFailure(refusal.Error, "", nil)
	}
	if json.Unmarshal(raw, document) != nil {
		return nil, r.noDashboard()
	}
	return raw, nil
}

func (r *dashReader) unreachable(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	reason := err.Error()
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		reason = wrapped.Err.Error()
	}
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		reason = errNoAnswer.Error()
	}
	return newFailure(r.session.say(text.NoDashThere, "addr", r.base.Host, "reason", reason), r.session.say(text.TryDashRuns), err)
}

func (r *dashReader) noDashboard() error {
	return newFailure(r.session.say(text.NoDashboard, "addr", r.base.Host), r.session.say(text.TryDashRuns), nil)
}

func (r *dashReader) status(ctx context.Context) (*dashapi.Status, json.RawMessage, error) {
	var status dashapi.Status
	raw, err := r.read(ctx, "api/state", &status)
	if err == nil && status.Schema != dashapi.Schema {
		err = r.noDashboard()
	}
	return &status, raw, err
}

// inspect prints the state of all.
func (r *dashReader) inspect(ctx context.Context, format string) error {
	if format == "json" {
		_, raw, err := r.status(ctx)
		if err != nil {
			return err
		}
		return writeJSON(r.session.out, raw)
	}
	lines, err := r.page(ctx)
	if err != nil {
		return err
	}
	return r.session.print(lines)
}

// page returns the state of all, and the first keys that are parked or wait for a
// retry.
func (r *dashReader) page(ctx context.Context) ([]string, error) {
	status, _, err := r.status(ctx)
	if err != nil {
		return nil, err
	}
	var failing dashapi.KeyList
	if _, err := r.read(ctx, "api/keys?state=parked,retrying&limit=10", &failing); err != nil {
		return nil, err
	}
	return r.session.overview(status, failing.Keys), nil
}

// print writes lines without the characters that control a terminal.
func (s *session) print(lines []string) error {
	for i, line := range lines {
		lines[i] = text.Printable(line)
	}
	_, err := fmt.Fprintln(s.out, strings.Join(lines, "\n"))
	return err
}

// inspectKey prints the details of a key. The argument is
// CONTROLLER/NAMESPACE/NAME, or a part of it that matches only one key.
func (r *dashReader) inspectKey(ctx context.Context, key, format string) error {
	id := key
	if strings.Count(key, "/") < 2 {
		var list dashapi.KeyList
		if _, err := r.read(ctx, "api/keys?limit=500&sort=key&q="+url.QueryEscape(strings.ToLower(key)), &list); err != nil {
			return err
		}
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
				try = r.session.say(text.TryFullKey)
			}
			return newFailure(r.session.say(text.NoSuchKey, "key", key), try, nil)
		case 1:
			id = alike[0]
		default:
			return newFailure(r.session.say(text.ManyKeys, "key", key), strings.Join(alike[:min(len(alike), 5)], ", "), nil)
		}
	}
	var details dashapi.KeyDetails
	raw, err := r.read(ctx, "api/keys/"+(&url.URL{Path: id}).EscapedPath(), &details)
	if err != nil {
		return err
	}
	if format == "json" {
		return writeJSON(r.session.out, raw)
	}
	again, err := r.runsAgain(ctx, &details)
	if err != nil {
		return err
	}
	return r.session.print(r.session.keyPage(&details, again))
}

// runsAgain says when a parked key runs again. It returns "" for other keys.
func (r *dashReader) runsAgain(ctx context.Context, k *dashapi.KeyDetails) (string, error) {
	if k.State != "parked" {
		return "", nil
	}
	status, _, err := r.status(ctx)
	if err != nil || len(status.Actions) == 0 {
		return r.session.say(text.AgainIfChanged), err
	}
	return r.session.say(text.AgainByHand, "url", r.base.String()+"#/keys/"+(&url.URL{Path: k.ID}).EscapedPath()), nil
}

// columns aligns the cells of rows, two blanks apart. The last one is not padded.
func columns(rows [][]string) []string {
	var widths []int
	for _, row := range rows {
		for i, cell := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			row[i] = text.Printable(cell) // a replacement has a width
			widths[i] = max(widths[i], text.Width(row[i]))
		}
	}
	var lines []string
	for _, row := range rows {
		var line strings.Builder
		for i, cell := range row {
			if i == len(row)-1 {
				line.WriteString(cell)
				break
			}
			line.WriteString(text.Pad(cell, widths[i]) + "  ")
		}
		lines = append(lines, strings.TrimRight(line.String(), " "))
	}
	return lines
}

// age writes the time between two moments as kubectl does, and "-" if there is none.
func age(since, now time.Time) string {
	if since.IsZero() {
		return "-"
	}
	return span(now.Sub(since))
}

func span(d time.Duration) string {
	switch d = max(d, 0); {
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	case d < 10*time.Second:
		return d.Round(100 * time.Millisecond).String()
	}
	return duration.HumanDuration(d)
}

func seconds(s float64) string { return span(time.Duration(s * float64(time.Second))) }

// overview writes a dashboard's state.
func (s *session) overview(st *dashapi.Status, failing []dashapi.Key) []string {
	head := []string{st.Program, s.say(text.DashUp, "age", age(st.Started, st.Time))}
	if st.Server != "" {
		head = append(head, s.say(text.DashServer, "version", st.Server))
	}
	lines := []string{strings.Join(append(head, st.Time.Local().Format(clock)), "  "), ""}
	lines = append(append(lines, s.verdict(st)...), "")

	rows := [][]string{s.heads(text.HeadController, text.HeadState, text.HeadQueued, text.HeadOldest, text.HeadRunning, text.HeadRetrying,
		text.HeadParked, text.HeadScheduled, text.HeadRuns, text.HeadHandled)}
	for _, c := range st.Controllers {
		rows = append(rows, []string{
			c.Name, s.stateWord(c.State), fmt.Sprint(c.Keys.Queued), age(c.OldestQueued, st.Time), fmt.Sprintf("%d/%d", c.Keys.Running, c.Workers),
			fmt.Sprint(c.Keys.Retrying), fmt.Sprint(c.Keys.Parked), fmt.Sprint(c.Keys.Scheduled), fmt.Sprintf("%.1f", c.PerSecond.Runs), age(c.LastHandled, st.Time),
		})
	}
	if len(st.Controllers) > 0 {
		lines = append(append(lines, columns(rows)...), "")
	}

	rows = [][]string{s.heads(text.HeadInformer, text.HeadState, text.HeadSince, text.HeadObjects, text.HeadEvents, text.HeadLast)}
	for _, i := range st.Informers {
		rows = append(rows, []string{
			i.ID, s.stateWord(i.State), age(i.Since, st.Time), fmt.Sprint(i.Objects), fmt.Sprintf("%.1f", i.EventsPerSecond), age(i.LastEvent, st.Time),
		})
	}
	lines = append(lines, columns(rows)...)
	if len(failing) == 0 {
		return lines
	}
	rows = [][]string{s.heads(text.HeadKey, text.HeadState, text.HeadSince, text.HeadTries, text.HeadNext, text.HeadError)}
	for _, k := range failing {
		next := "-"
		if !k.Next.IsZero() {
			next = span(k.Next.Sub(st.Time))
		}
		rows = append(rows, []string{k.ID, s.stateWord(k.State), age(k.Since, st.Time), fmt.Sprint(k.Tries), next, oneLine(k.Error)})
	}
	return append(append(lines, ""), columns(rows)...)
}

// verdict says what needs attention, and which other processes work.
func (s *session) verdict(st *dashapi.Status) []string {
	var rows [][]string
	for _, a := range st.Attention {
		reason := oneLine(a.Error)
		if a.Different > 1 {
			reason = s.say(text.DashDifferent, "count", fmt.Sprint(a.Different), "error", reason)
		}
		rows = append(rows, []string{"! " + s.attention(&a), age(a.Since, st.Time), reason})
	}
	var others []string
	calm := text.DashStandsBy
	for _, c := range st.Controllers {
		if others = append(others, c.Others...); c.State != "standby" {
			calm = text.DashWellHere
		}
	}
	if len(others) == 0 {
		calm = text.DashAllWell
	}
	lines := columns(rows)
	if len(lines) == 0 {
		lines = append(lines, s.say(calm))
	}
	if len(others) > 0 {
		slices.Sort(others)
		lines = append(lines, s.say(text.DashOthersWork, "others", strings.Join(slices.Compact(others), ", ")))
	}
	return lines
}

func (s *session) heads(heads ...text.Message) []string {
	var row []string
	for _, m := range heads {
		row = append(row, s.say(m))
	}
	return row
}

// stateWord translates a code. It returns unknown codes unchanged.
func (s *session) stateWord(code string) string {
	if m, ok := text.DashState(code); ok {
		return s.say(m)
	}
	return code
}

// problems are the codes of problems that need a user's attention. Other codes are
// states of informers.
var problems = map[string]text.Message{
	"parked": text.AttentionParked, "retrying": text.AttentionRetrying, "panic": text.AttentionPanic,
	"behind": text.AttentionBehind, "overrun": text.AttentionOverrun, "loop": text.AttentionLoop, "no-worker": text.AttentionNoWorker,
}

// problemsOfOne are the texts for a problem of a single key.
var problemsOfOne = map[string]text.Message{"parked": text.OneParked, "retrying": text.OneRetrying, "panic": text.OnePanic}

// attention describes a problem.
func (s *session) attention(a *dashapi.Attention) string {
	m, ok := problems[a.Code]
	switch {
	case !ok && len(a.Controllers) == 0:
		return a.Informer + s.lang.Colon() + s.stateWord(a.Code)
	case !ok:
		m = text.AttentionInformer
	}
	if one, ok := problemsOfOne[a.Code]; ok && a.Key != "" {
		m = one
	}
	return s.say(m, "keys", fmt.Sprint(a.Keys), "controllers", strings.Join(a.Controllers, ", "), "key", a.Key, "leases", strings.Join(a.Leases, ", "),
		"runs", fmt.Sprint(a.Runs), "field", a.Field, "informer", a.Informer, "state", s.stateWord(a.Code))
}

// keyPage writes the details of a key. again says when a parked one runs again.
func (s *session) keyPage(k *dashapi.KeyDetails, again string) []string {
	state := k.State
	if state == "done" && k.Object == nil && len(k.Runs) > 0 {
		state = cmp.Or(k.Runs[0].Absence, "not found")
	}
	lines := []string{strings.Join([]string{k.ID, k.Kind, s.stateWord(state), age(k.Since, k.Time)}, "  ")}
	facts := [][]string{}
	fact := func(name text.Message, value string) {
		if value != "" {
			facts = append(facts, []string{s.say(name), oneLine(value)})
		}
	}
	fact(text.HeadHolder, k.Holder)
	fact(text.HeadError, k.Error)
	if k.Tries > 0 {
		fact(text.HeadTries, fmt.Sprint(k.Tries))
	}
	if !k.Next.IsZero() {
		fact(text.HeadNext, span(k.Next.Sub(k.Time)))
	}
	fact(text.HeadAgain, again)
	if k.Ahead > 0 {
		fact(text.HeadAhead, fmt.Sprint(k.Ahead))
	}
	fact(text.HeadWaitsFor, strings.Join(k.WaitsFor, ", "))
	for _, stale := range k.Stale {
		fact(text.HeadStale, stale.Informer+" "+age(stale.Since, k.Time))
	}
	if k.Dropped != nil {
		fact(text.HeadDropped, fmt.Sprint(k.Dropped.Count))
	}
	if k.Loop != nil {
		fact(text.HeadLoop, s.say(text.AttentionLoop, "key", k.ID, "runs", fmt.Sprint(k.Loop.Runs), "field", k.Loop.Field))
	}
	lines = append(lines, columns(facts)...)
	rows := [][]string{s.heads(text.HeadTime, text.HeadTry, text.HeadResult, text.HeadWaited, text.HeadRan, text.HeadWhy)}
	for _, r := range k.Runs {
		if r.Gap > 0 {
			rows = append(rows, []string{s.say(text.DashGap, "runs", fmt.Sprint(r.Gap))})
			continue
		}
		why := make([]string, 0, len(r.Causes))
		for _, c := range r.Causes {
			why = append(why, s.cause(&c))
		}
		rows = append(rows, []string{
			r.Ended.Local().Format(clock), fmt.Sprint(r.Try), s.stateWord(r.Outcome), seconds(r.Waited), seconds(r.Duration), strings.Join(why, "; "),
		})
	}
	if len(rows) > 1 {
		lines = append(append(lines, ""), columns(rows)...)
	}
	if k.Object != nil {
		lines = append(lines, "")
		for line := range strings.Lines(k.Object.YAML) {
			lines = append(lines, strings.TrimSuffix(line, "\n"))
		}
	}
	return lines
}

// Limits of a line: the number of changed fields, and the bytes of the values of one.
const (
	maxDiff   = 3
	maxValues = 80
)

// cause describes in one line why a key ran.
func (s *session) cause(c *dashapi.Cause) string {
	why := s.stateWord(c.Type)
	switch {
	case c.Backoff > 0:
		return why + " " + seconds(c.Backoff)
	case c.After > 0:
		return why + " " + seconds(c.After)
	case c.Kind == "":
		return why
	}
	parts := []string{c.Kind + " " + c.Name, s.stateWord(c.Event)}
	if c.By != "" {
		parts = append(parts, "("+c.By+")")
	}
	for i, d := range c.Diff {
		if i == maxDiff {
			parts = append(parts, "…")
			break
		}
		if len(d.Old)+len(d.New) > maxValues {
			parts = append(parts, d.Path)
			continue
		}
		parts = append(parts, d.Path+": "+cmp.Or(string(d.Old), "-")+" → "+cmp.Or(string(d.New), "-"))
	}
	return strings.Join(parts, " ")
}
