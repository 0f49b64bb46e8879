package hook

import (
	"context"
	"crypto/rand"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/windows"
)

// resultPipe carries the answers of a program that Stream keeps running. On
// Windows it is a named pipe that only this user and administrators can write.
// The program finds its path in HARK_RESULT, and may keep it open, or open it
// for each answer.
//
// It does not use the listener of go-winio, which drops the data of a client
// that has closed the pipe before it is accepted, as a quick "echo" may.
type resultPipe struct {
	path          string
	read          func(io.Reader)
	stopAccepting context.CancelFunc
	disconnect    context.CancelFunc // closes all connections
	reading       sync.WaitGroup     // counts the goroutines that accept or read
}

// freeInstances is the number of instances of the pipe that wait for a client.
// Each opening uses one up. If a program uses up all before they are replaced,
// its next attempt fails with ERROR_PIPE_BUSY.
const freeInstances = 4

// openResultPipe creates the pipe. It calls read in a goroutine each time a
// program opens it.
func openResultPipe(read func(io.Reader)) (*resultPipe, error) {
	accepting, stopAccepting := context.WithCancel(context.Background())
	connected, disconnect := context.WithCancel(context.Background())
	p := &resultPipe{
		path:          `\\.\pipe\hark-` + rand.Text(),
		read:          read,
		stopAccepting: stopAccepting,
		disconnect:    disconnect,
	}

	for range freeInstances {
		if err := p.addInstance(accepting, connected); err != nil {
			p.close()
			return nil, &os.PathError{Op: "create", Path: p.path, Err: err}
		}
	}
	return p, nil
}

// addInstance creates an instance of the pipe. A goroutine waits for its client
// until accepting ends, and reads from it until connected ends.
func (p *resultPipe) addInstance(accepting, connected context.Context) error {
	name, err := windows.UTF16PtrFromString(p.path)
	if err != nil {
		return err
	}
	instance, err := windows.CreateNamedPipe(name,
		windows.PIPE_ACCESS_DUPLEX|windows.FILE_FLAG_OVERLAPPED,
		windows.PIPE_TYPE_BYTE|windows.PIPE_REJECT_REMOTE_CLIENTS,
		windows.PIPE_UNLIMITED_INSTANCES, 0, maxAnswer, 0, nil)
	if err != nil {
		return err
	}

	p.reading.Go(func() {
		if err := awaitClient(accepting, instance); err != nil {
			_ = windows.CloseHandle(instance)
			return
		}

		// Replace the instance first, because the answer leads to the next
		// request. If none is left, the program fails, and gets a new pipe.
		if accepting.Err() == nil {
			_ = p.addInstance(accepting, connected)
		}

		connection := os.NewFile(uintptr(instance), p.path)
		stop := context.AfterFunc(connected, func() { _ = connection.Close() })
		defer stop()
		p.read(connection)
		_ = connection.Close()
	})
	return nil
}

// awaitClient waits until a program has opened an instance of the pipe. It
// fails if ctx ends before that.
func awaitClient(ctx context.Context, instance windows.Handle) error {
	const manualReset = 1
	done, err := windows.CreateEvent(nil, manualReset, 0, nil)
	if err != nil {
		return err
	}
	defer func() { _ = windows.CloseHandle(done) }()

	operation := &windows.Overlapped{HEvent: done}
	switch err := windows.ConnectNamedPipe(instance, operation); err {
	case windows.ERROR_PIPE_CONNECTED, windows.ERROR_NO_DATA:
		// The program was faster. Even if it has closed the pipe again, what it
		// wrote can still be read.
		return nil
	case windows.ERROR_IO_PENDING:
		stop := context.AfterFunc(ctx, func() { _ = windows.CancelIoEx(instance, operation) })
		defer stop()
		const wait = true
		return windows.GetOverlappedResult(instance, operation, new(uint32), wait)
	default:
		return err
	}
}

// close removes the pipe. Call it after the program has ended. It waits for the
// remaining answers to be read, and closes the connections that are still open
// after linger.
func (p *resultPipe) close() {
	p.stopAccepting()

	// A process that the program has left behind may keep its connection open.
	timer := time.AfterFunc(linger, p.disconnect)
	p.reading.Wait()
	timer.Stop()
	p.disconnect()
}
