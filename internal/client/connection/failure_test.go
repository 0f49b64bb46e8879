package connection

import (
	"errors"
	"io"
	"strings"
	"syscall"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// FuzzStatusIn reads any bytes as the body of a refusal. The result is a Status or an excerpt.
func FuzzStatusIn(f *testing.F) {
	refused := metav1.Status{
		Code:    429,
		Message: "slowly",
		Details: &metav1.StatusDetails{RetryAfterSeconds: -7},
	}
	for _, format := range scheme.Codecs.SupportedMediaTypes() {
		raw, err := runtime.Encode(
			scheme.Codecs.EncoderForVersion(format.Serializer, schema.GroupVersion{Version: "v1"}),
			&refused,
		)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(raw)
	}
	f.Add([]byte("kind: Status\nmessage: &a [*a]"))

	f.Fuzz(func(t *testing.T, body []byte) {
		status, text := parseStatus(body)
		if text != "" && !equality.Semantic.DeepEqual(status, metav1.Status{}) {
			t.Errorf("parseStatus(%q) = %v and %q", body, status, text)
		}

		if err := (Request{Verb: "list", What: "pods"}).refusalError(
			refusal{status: status, text: text},
		); err.Message == "" || err.RetryAfter < 0 {
			t.Errorf("%q: %+v", body, err)
		}
	})
}

func TestParseRetryAfter_acceptsADateAndIsBounded(t *testing.T) {
	now := time.Date(2026, 8, 1, 12, 0, 0, 0, time.UTC)
	for header, want := range map[string]time.Duration{
		"Sat, 01 Aug 2026 12:00:30 GMT":    30 * time.Second,
		"Sat, 01 Aug 2026 11:00:00 GMT":    0,
		"Sat, 01 Aug 2099 11:00:00 GMT":    24 * time.Hour,
		" 5 ":                              5 * time.Second,
		"18446744073709551615":             24 * time.Hour,
		"99999999999999999999999999999999": 24 * time.Hour,
		"1.5":                              0,
	} {
		if got := parseRetryAfter(header, now); got != want {
			t.Errorf("parseRetryAfter(%q) = %s; want %s", header, got, want)
		}
	}
}

func TestReadErrors_showWhetherARetryCanHelp(t *testing.T) {
	r := Request{Verb: "watch", What: "pods"}
	for _, tc := range []struct {
		err  error
		want watcherr.Type
	}{
		{&wire.Error{What: "bad tag"}, watcherr.Malformed},
		{&wire.Error{What: "bad name", Object: true}, watcherr.BadObject},
		{&wire.Error{What: "stream ends inside a frame", Err: io.ErrUnexpectedEOF}, watcherr.Unavailable},
		{io.ErrUnexpectedEOF, watcherr.Unavailable},
		{syscall.ECONNRESET, watcherr.Unavailable},
	} {
		got := r.ReadError(tc.err)
		if got.Type != tc.want || !errors.Is(got, tc.err) || !strings.HasPrefix(got.Message, "watch pods: ") {
			t.Errorf("ReadError(%v) = %s, %q; want %s", tc.err, got.Type, got.Message, tc.want)
		}
	}
}

func FuzzAnExcerptIsShortAndOnOneLine(f *testing.F) {
	f.Add([]byte("<html><title> x\n</title>"))
	f.Add([]byte("\x1b[31m\xff\u2028"))
	f.Fuzz(func(t *testing.T, body []byte) {
		got := excerpt(body)

		// Quoting turns a rune into at most 10 bytes, such as \U0010ffff.
		if strings.ContainsAny(got, "\n\r\x1b") || len(got) > maxExcerpt*10+8 {
			t.Errorf("excerpt(%q) = %q", body, got)
		}
	})
}
