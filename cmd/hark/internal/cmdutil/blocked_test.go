package cmdutil

import (
	"errors"
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestEnv_waitsForItsReaderUntilWritesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, unread := io.Pipe()
		defer reader.Close()
		env := NewEnv(Process{Out: unread, Getenv: os.Getenv})
		time.AfterFunc(time.Hour, env.LimitWrites)

		began := time.Now()
		_, err := io.WriteString(env.Stdout, "a line\n")
		if took := time.Since(began); !errors.Is(err, ErrOutputBlocked) || took != time.Hour+writeTimeout {
			t.Errorf("Write = %v after %v", err, took)
		}
	})
}

func TestLog_waitsOnlyOnceForABlockedStderr(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, unread := io.Pipe()
		defer reader.Close()
		env := NewEnv(Process{Err: unread, Getenv: os.Getenv})
		env.LimitWrites()

		began := time.Now()
		env.Log("one")
		env.Log("two")
		if took := time.Since(began); took != writeTimeout {
			t.Errorf("two lines took %v; want %v", took, writeTimeout)
		}
	})
}
