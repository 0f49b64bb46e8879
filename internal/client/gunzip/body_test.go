package gunzip

import (
	"bytes"
	"compress/gzip"
	"io"
	"testing"
	"testing/synctest"

	"github.com/gocampus/hark/internal/testing/must"
)

func member(text string) []byte {
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	must.Get(io.WriteString(w, text))
	_ = w.Close() // a buffer cannot fail
	return compressed.Bytes()
}

func TestBody_waitsBetweenMembersWithoutADecompressor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		compressed, server := io.Pipe()
		b := &body{compressed: compressed}
		var text bytes.Buffer
		ended := make(chan error)
		go func() {
			_, err := io.Copy(&text, b)
			ended <- err
		}()

		third := member("c")
		for _, step := range []struct {
			send     []byte
			want     string
			isActive bool
		}{
			{member("a"), "a", false},
			{append(member("b"), third[:3]...), "ab", true},
			{third[3:], "abc", false},
		} {
			must.Get(server.Write(step.send))
			synctest.Wait()
			if isActive := b.active != nil; text.String() != step.want || isActive != step.isActive {
				t.Errorf("got %q, %t; want %q, %t", &text, isActive, step.want, step.isActive)
			}
		}

		server.Close()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}
