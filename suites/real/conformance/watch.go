package conformance

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
)

// watch is a watch request that stays open across the steps of a scenario. A
// WATCH step opens it, other steps then cause events, and a READ step reads
// those events. The player closes it at a CLOSE step, when a later WATCH reuses
// its name, or when the scenario ends.
type watch struct {
	cancel context.CancelFunc // ends the request
	body   io.ReadCloser      // of the response
	events *json.Decoder      // reads from body
}

// close ends the request and releases its connection.
func (w *watch) close() {
	w.cancel()
	_ = w.body.Close() // an error says nothing about the server under test
}

// openWatch runs the step "WATCH name path". The answer has the status and the
// headers of the response, whether or not the server has accepted the watch.
func (p *player) openWatch(ctx context.Context, s *step) (*answer, error) {
	name, path, _ := strings.Cut(s.target, " ")

	// ctx ends with the step, and the watch must outlive the step. So the watch
	// gets a context of its own, which ctx cancels only while this step waits
	// for the response.
	watchCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, cancel)
	defer stop()

	response, err := p.send(watchCtx, "GET", path, s)
	if err != nil {
		cancel()
		return nil, cmp.Or(context.Cause(ctx), err)
	}

	if p.watches[name] != nil {
		p.watches[name].close()
	}
	p.watches[name] = &watch{
		cancel: cancel,
		body:   response.Body,
		events: json.NewDecoder(response.Body),
	}

	// The answer gets no body, because the events are left for READ steps.
	return newAnswer(response, nil)
}

// readEvents runs the step "READ name count". It blocks until that many events
// have arrived, and fails if the watch or ctx ends first.
func (p *player) readEvents(ctx context.Context, s *step) (*answer, error) {
	name, count, err := parseReadArguments(s.target)
	if err != nil {
		return nil, err
	}
	w := p.watches[name]
	if w == nil {
		return nil, fmt.Errorf("no watch is called %s", name)
	}

	// Decode takes no context. The only way to interrupt it is to cancel the
	// request of the watch.
	stop := context.AfterFunc(ctx, w.cancel)
	defer stop()

	a := &answer{status: "read"}
	for len(a.docs) < count {
		var event any
		if err := w.events.Decode(&event); err != nil {
			cause := cmp.Or(context.Cause(ctx), err)
			return nil, fmt.Errorf("after %d events: %w", len(a.docs), cause)
		}
		a.docs = append(a.docs, event)
	}
	return a, ctx.Err()
}

// closeWatch runs the step "CLOSE name".
func (p *player) closeWatch(s *step) (*answer, error) {
	w := p.watches[s.target]
	if w == nil {
		return nil, fmt.Errorf("no watch is called %s", s.target)
	}
	w.close()
	delete(p.watches, s.target)
	return &answer{status: "closed"}, nil
}
