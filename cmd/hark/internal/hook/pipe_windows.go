package hook

import (
	"context"
	"crypto/rand"
	"io"
	"net"
	"sync"
	"time"

	"github.com/Microsoft/go-winio"
)

// resultPipe carries the answers of a program that Stream keeps running. On
// Windows it is a named pipe that only this user and administrators can write.
// The program finds its path in HARK_RESULT, and may keep it open, or open it
// for each answer.
type resultPipe struct {
	path       string
	listener   net.Listener
	disconnect context.CancelFunc // closes all connections
	reading    sync.WaitGroup     // counts accept, and a goroutine for each connection
}

// openResultPipe creates the pipe. It calls read in a goroutine each time a
// program opens it.
func openResultPipe(read func(io.Reader)) (*resultPipe, error) {
	path := `\\.\pipe\hark-` + rand.Text()
	listener, err := winio.ListenPipe(path, &winio.PipeConfig{InputBufferSize: maxAnswer})
	if err != nil {
		return nil, err
	}

	ctx, disconnect := context.WithCancel(context.Background())
	p := &resultPipe{path: path, listener: listener, disconnect: disconnect}
	p.reading.Go(func() { p.accept(ctx, read) })
	return p, nil
}

// accept calls read for each new connection, until the listener is closed. When
// ctx ends, the connections are closed, which interrupts those calls.
func (p *resultPipe) accept(ctx context.Context, read func(io.Reader)) {
	for {
		connection, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.reading.Go(func() {
			stop := context.AfterFunc(ctx, func() { _ = connection.Close() })
			defer stop()
			read(connection)
			_ = connection.Close()
		})
	}
}

// close removes the pipe. Call it after the program has ended. It waits for the
// remaining answers to be read, and closes the connections that are still open
// after linger.
func (p *resultPipe) close() {
	_ = p.listener.Close()

	// A process that the program has left behind may keep its connection open.
	timer := time.AfterFunc(linger, p.disconnect)
	p.reading.Wait()
	timer.Stop()
	p.disconnect()
}
