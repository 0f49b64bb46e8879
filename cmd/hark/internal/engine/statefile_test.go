package engine

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// Earlier versions of hark wrote the files in testdata/stored. They must never change.

func TestReadState_opensStoredFilesWhole(t *testing.T) {
	paths := must.Get(filepath.Glob("testdata/stored/*.json"))
	rig.WantEqual(t, len(paths), 5)

	fieldsOf := func(path string) (fields map[string]any) {
		rig.Must(t, json.Unmarshal(must.Get(os.ReadFile(path)), &fields))
		return fields
	}
	for _, path := range paths {
		again := filepath.Join(t.TempDir(), "state")
		rig.Must(t, WriteState(again, must.Get(ReadState(path))))
		if d := cmp.Diff(fieldsOf(path), fieldsOf(again)); d != "" {
			t.Errorf("%s, read and written (-want +got):\n%s", path, d)
		}
	}
}

func TestReadState_givesEachStoredFieldItsMeaning(t *testing.T) {
	want := &State{
		Scope: &Scope{Cluster: "https://127.0.0.1:29310", Types: "configmaps", NamespaceSelector: "st=yes"},
		Keys: []SavedKey{{
			Resource: "configmaps", Namespace: "st", Name: "failing",
			UID: "4a7d512f-e14c-4527-b8f9-899a2d27cc29", ResourceVersion: "719",
			Tries: 1, Failures: 1, Error: "exit code 1: not yet",
		}, {
			Resource: "configmaps", Namespace: "st", Name: "parked",
			UID: "a4db5a61-1668-4378-8682-3da12045c96f", ResourceVersion: "718",
			Tries: 1, Failures: 1, Error: "exit code 100: no quota",
			Parked: time.Date(2027, 1, 5, 2, 59, 45, 0, time.UTC),
		}},
	}

	stored := must.Get(os.ReadFile("testdata/stored/namespace-selector.json"))
	for _, e := range []encoding.Encoding{
		unicode.UTF8, unicode.UTF8BOM, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
	} {
		got, err := parseState(must.Get(e.NewEncoder().Bytes(stored)))
		if d := cmp.Diff(want, got); d != "" || err != nil {
			t.Errorf("%v: %v (-want +got):\n%s", e, err, d)
		}
	}
}

func TestWriteState_writesNoFileThatReadStateWouldRefuse(t *testing.T) {
	randtest.SkipIfShort(t)
	path := filepath.Join(t.TempDir(), "state")
	key := SavedKey{Resource: "pods", Name: "a", Error: strings.Repeat("x", 1<<20)}
	rig.Must(t, WriteState(path, &State{Keys: []SavedKey{key}}))

	err := WriteState(path, &State{Keys: slices.Repeat([]SavedKey{key}, MaxStateBytes>>20)})
	if !errors.Is(err, ErrStateTooLarge) || len(must.Get(ReadState(path)).Keys) != 1 {
		t.Errorf("error %v; want the limit, and the old file", err)
	}
}

func TestReadState_stopsAtTheFirstIncompleteKey(t *testing.T) {
	content := []byte(`{"schema":"hark.run.state/v1","keys":[` + strings.Repeat("{},", 1<<18) + "{}]}")

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := parseState(content)
	runtime.ReadMemStats(&after)

	ratio := (after.TotalAlloc - before.TotalAlloc) / uint64(len(content))
	if !errors.Is(err, ErrNoState) || ratio > 20 {
		t.Errorf("error %v, after allocating %d times the size of the file", err, ratio)
	}
}
