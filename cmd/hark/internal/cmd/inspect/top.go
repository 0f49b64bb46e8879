package inspect

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/gocampus/hark/cmd/hark/internal/cli/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/sleep"
)

// NewTopCommand is "hark top".
func NewTopCommand(env *cmdutil.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "top ADDR [flags]",
		Short:   env.Say(text.TopShort),
		Long:    env.Say(text.TopLong),
		Example: env.Say(text.TopExamples, "command", env.ProgramName),
	}
	limit := cmdutil.AddForFlag(env, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 1 {
			return env.NoArguments(cmd, args[1:])
		}
		reader, err := newDashReader(env, cmd, args)
		if err != nil {
			return err
		}
		ctx, cancel, err := env.CommandContext(cmd, *limit)
		if err != nil {
			return err
		}
		defer cancel()
		out, isTerm := env.Out.(*os.File)
		if !isTerm || !cmdutil.IsTerminal(out) {
			return reader.printOverview(ctx, "text")
		}
		return cmdutil.IgnoreEnd(ctx, reader.runTop(ctx, &screen{out: out, in: env.In}))
	}
	return cmd
}

// errQuit is the cause when the user has pressed q.
var errQuit = fmt.Errorf("q was pressed: %w", context.Canceled)

// runTop shows the state each second, until ctx ends or q is pressed. It returns an error
// if the first request fails. After later failures it tries again.
func (r *dashReader) runTop(ctx context.Context, to *screen) error {
	page, err := r.overviewPage(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	restore, err := to.open(func() { cancel(errQuit) })
	if err != nil {
		return err
	}
	defer restore()
	for head := r.env.Say(text.TopKeys); ; {
		if err := to.draw(append([]string{head, ""}, page...)); err != nil {
			return err
		}
		if err := sleep.For(ctx, r.env.PollInterval()); err != nil {
			return err
		}
		newer, err := r.overviewPage(ctx)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil:
			head = r.env.Say(text.TopLost, "addr", r.base.Host, "reason", cmdutil.OneLine(err.Error()))
		default:
			head, page = r.env.Say(text.TopKeys), newer
		}
	}
}

// screen is a terminal that is redrawn each time.
type screen struct {
	out *os.File
	in  io.Reader
}

// Escape sequences: switch to an alternate screen without a cursor, and back.
const (
	enterScreen = "\x1b[?1049h\x1b[?25l"
	leaveScreen = "\x1b[?25h\x1b[?1049l"
	toTop       = "\x1b[H"
	clearLine   = "\x1b[K"
	clearRest   = "\x1b[J"
)

// open takes the screen, and calls quit when q or Ctrl+C is pressed.
func (s *screen) open(quit func()) (restore func(), err error) {
	if _, err := io.WriteString(s.out, enterScreen); err != nil {
		return nil, err
	}
	restore = func() { _, _ = io.WriteString(s.out, leaveScreen) }
	in, ok := s.in.(*os.File)
	if !ok || !term.IsTerminal(int(in.Fd())) {
		return restore, nil
	}
	state, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return restore, nil // Ctrl+C still ends it
	}
	go func() {
		for pressed := make([]byte, 1); ; {
			if _, err := in.Read(pressed); err != nil {
				return
			}
			if pressed[0] == 'q' || pressed[0] == 3 {
				quit()
				return
			}
		}
	}()
	return func() {
		_, _ = io.WriteString(s.out, leaveScreen)
		_ = term.Restore(int(in.Fd()), state)
	}, nil
}

// draw writes as many lines as fit on the screen.
func (s *screen) draw(lines []string) error {
	width, height, err := term.GetSize(int(s.out.Fd()))
	if err != nil {
		width, height = 80, 24
	}
	var b strings.Builder
	b.WriteString(toTop)
	for i, line := range lines[:min(len(lines), height)] {
		if i > 0 {
			b.WriteString("\r\n")
		}
		b.WriteString(text.Truncate(text.Printable(line), width) + clearLine)
	}
	b.WriteString(clearRest)
	_, err = io.WriteString(s.out, b.String())
	return err
}
