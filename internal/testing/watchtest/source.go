package watchtest

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/watch"
)

// Source is a protocol.Source that answers requests from a script. Each request
// takes the next Answer, whether it is a list or a watch. Once the script is used
// up, a request stays open and silent until its context ends. A Source is safe
// for concurrent use.
//
// For example, this source lists two objects, and then reports a deletion:
//
//	New(List("2", "a@1", "b@2"), Watch(Deleted("a@3")))
type Source struct {
	mu       sync.Mutex
	script   []Answer // the answers that are not used yet
	requests []string // all requests so far, as ListText or WatchText shows them
}

// Answer is the answer to one request.
type Answer struct {
	// Err, if set, refuses the request. The other fields are then ignored.
	Err error
	// Steps are sent in order. A list sends the objects of their events as items.
	Steps []Step
	// Items are the objects that a list sends after Steps. A watch ignores them.
	Items []*wire.Object
	// Meta has the resourceVersion and the continue token of a list.
	Meta wire.ListMeta
	// End is the error that follows the steps. If it is nil, a list with a
	// resourceVersion ends with io.EOF, and any other stream stays open until its
	// context ends.
	End error
}

// Step is the result of one call of a stream's Next: an event or an error.
type Step struct {
	Event protocol.Event
	Err   error
	// Wait is how long Next blocks before it returns the step.
	Wait time.Duration
	// When, if set, then delays the step further, until the channel is closed.
	When <-chan struct{}
}

// New returns a source that plays answers in order.
func New(answers ...Answer) *Source { return &Source{script: answers} }

// Then replaces the rest of the script.
func (s *Source) Then(answers ...Answer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.script = answers
}

// Requests returns the requests so far, one line for each.
func (s *Source) Requests() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.requests...)
}

// takeAnswer records a request, and removes and returns the next answer of the
// script. If the script is used up, it returns the zero Answer.
func (s *Source) takeAnswer(request string) Answer {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.requests = append(s.requests, request)
	if len(s.script) == 0 {
		return Answer{}
	}
	answer := s.script[0]
	s.script = s.script[1:]
	return answer
}

// List implements protocol.Source.
func (s *Source) List(ctx context.Context, o protocol.ListOptions) (protocol.ListStream, error) {
	answer := s.takeAnswer(ListText(o))
	if answer.Err != nil {
		return nil, answer.Err
	}

	for _, item := range answer.Items {
		answer.Steps = append(answer.Steps, Step{Event: protocol.Event{Object: item}})
	}

	// A request beyond the script gets the zero Answer, and must hang. So only a
	// list with a resourceVersion ends by itself.
	if answer.End == nil && answer.Meta.ResourceVersion != "" {
		answer.End = io.EOF
	}
	return &listStream{stream: stream{ctx: ctx, answer: answer}}, nil
}

// Watch implements protocol.Source.
func (s *Source) Watch(ctx context.Context, o protocol.WatchOptions) (protocol.Stream, error) {
	answer := s.takeAnswer(WatchText(o))
	if answer.Err != nil {
		return nil, answer.Err
	}
	return &stream{ctx: ctx, answer: answer}, nil
}

// ListText returns the line by which Requests shows a list, such as
// `list rv="0" limit=500`.
func ListText(o protocol.ListOptions) string {
	text := fmt.Sprintf("list rv=%q", o.ResourceVersion)
	if o.Limit != 0 {
		text += fmt.Sprintf(" limit=%d", o.Limit)
	}
	if o.Continue != "" {
		text += fmt.Sprintf(" continue=%q", o.Continue)
	}
	return text
}

// WatchText returns the line by which Requests shows a watch, such as
// `watch rv="7"`. A streaming list ends in " initial". The timeout is left out.
func WatchText(o protocol.WatchOptions) string {
	text := fmt.Sprintf("watch rv=%q", o.ResourceVersion)
	if o.SendInitialEvents {
		text += " initial"
	}
	return text
}

// stream plays the steps of an answer. It sets Event.More if another event
// follows at once.
type stream struct {
	ctx    context.Context // of the request
	answer Answer          // Next removes each step that it plays
}

// hasReadyEvent reports whether the next step is an event without a wait.
func (s *stream) hasReadyEvent() bool {
	if len(s.answer.Steps) == 0 {
		return false
	}
	next := s.answer.Steps[0]
	return next.Err == nil && next.Wait == 0 && next.When == nil
}

// Next implements protocol.Stream.
func (s *stream) Next() (protocol.Event, error) {
	if len(s.answer.Steps) == 0 {
		if s.answer.End != nil {
			return protocol.Event{}, s.answer.End
		}
		<-s.ctx.Done()
		return protocol.Event{}, context.Cause(s.ctx)
	}

	step := s.answer.Steps[0]
	s.answer.Steps = s.answer.Steps[1:]
	if err := step.wait(s.ctx); err != nil {
		return protocol.Event{}, err
	}

	step.Event.More = s.hasReadyEvent()
	return step.Event, step.Err
}

// wait blocks until the step is due or ctx ends.
func (s *Step) wait(ctx context.Context) error {
	if s.Wait > 0 {
		select {
		case <-time.After(s.Wait):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}

	if s.When != nil {
		select {
		case <-s.When:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// Close implements protocol.Stream.
func (s *stream) Close() error { return nil }

// listStream plays the objects of a stream as the items of a list.
type listStream struct{ stream stream }

// Next implements protocol.ListStream.
func (l *listStream) Next() (*wire.Object, error) {
	event, err := l.stream.Next()
	return event.Object, err
}

// Meta implements protocol.ListStream.
func (l *listStream) Meta() (resourceVersion, continueToken string) {
	return l.stream.answer.Meta.ResourceVersion, l.stream.answer.Meta.Continue
}

// Close implements protocol.ListStream.
func (l *listStream) Close() error { return nil }

// Added makes an ADDED event for an object in the notation of [Object].
func Added(text string) Step { return eventStep(watch.EventAdded, text) }

// Modified makes a MODIFIED event.
func Modified(text string) Step { return eventStep(watch.EventModified, text) }

// Deleted makes a DELETED event.
func Deleted(text string) Step { return eventStep(watch.EventDeleted, text) }

func eventStep(t watch.EventType, text string) Step {
	return Step{Event: protocol.Event{Type: t, Object: Object(text)}}
}

// Bookmark makes a BOOKMARK event.
func Bookmark(version string) Step {
	return Step{Event: protocol.Event{Type: protocol.EventBookmark, ResourceVersion: version}}
}

// InitialEnd makes the BOOKMARK that ends a streaming list's initial events.
func InitialEnd(version string) Step {
	step := Bookmark(version)
	step.Event.InitialEventsEnd = true
	return step
}

// Error makes an ERROR event.
func Error(kind watcherr.Type) Step {
	return Step{Event: protocol.Event{Type: protocol.EventError, Err: &watcherr.Error{Type: kind}}}
}

// List makes the answer to a list with a resourceVersion. items are in the
// notation of [Object].
func List(version string, items ...string) Answer {
	answer := Answer{Meta: wire.ListMeta{ResourceVersion: version}}
	for _, item := range items {
		answer.Items = append(answer.Items, Object(item))
	}
	return answer
}

// Watch makes the answer to a watch that stays open after its steps.
func Watch(steps ...Step) Answer { return Answer{Steps: steps} }

// Stream makes the answer to a streaming list: the items, the end bookmark at
// version, then further steps.
func Stream(version string, items []string, steps ...Step) Answer {
	var all []Step
	for _, item := range items {
		all = append(all, Added(item))
	}
	all = append(all, InitialEnd(version))
	return Answer{Steps: append(all, steps...)}
}

// Refuse makes an answer that refuses the request.
func Refuse(kind watcherr.Type) Answer { return Answer{Err: &watcherr.Error{Type: kind}} }

// ThenEnd returns a copy of the answer whose stream ends with err after its
// steps. Pass io.EOF for a regular end.
func (a Answer) ThenEnd(err error) Answer {
	a.End = err
	return a
}
