package report

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestMedian_doesNotChangeItsSamples(t *testing.T) {
	for _, c := range []struct {
		samples []float64
		want    float64
	}{
		{[]float64{3}, 3}, {[]float64{9, 1, 2}, 2}, {[]float64{4, 1, 3, 2}, 2.5},
		{[]float64{5, 5, 5, 1}, 5},
	} {
		before := append([]float64(nil), c.samples...)
		if got := Median(c.samples); got != c.want {
			t.Errorf("Median(%v) = %v; want %v", before, got, c.want)
		}
		for i := range before {
			if c.samples[i] != before[i] {
				t.Fatalf("Median changed %v to %v", before, c.samples)
			}
		}
	}

	if got := Median(nil); !math.IsNaN(got) {
		t.Errorf("Median of nothing = %v; want NaN", got)
	}
}

func TestLine_printsItsNameFiguresAndRatio(t *testing.T) {
	line := Line{Name: "heap", Peer: 20480, Hark: 5 << 10, Unit: Bytes, Ratio: 0.25}
	if got, want := line.String(), "RATIO heap 20.0KiB 5.00KiB 0.250"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestLine_saysItsResultInWords(t *testing.T) {
	for _, c := range []struct {
		line Line
		want string
	}{
		{Line{Peer: 10, Hark: 14}, "**Hark** needs 1.4 times as much"},
		{Line{Peer: 152, Hark: 10}, "the peer needs 15 times as much"},
		{Line{Peer: 100, Hark: 109}, "about the same"},
		{Line{Peer: 109, Hark: 100}, "about the same"},
		{Line{Unit: Count}, "about the same"},
		{Line{Peer: 4, Hark: 2, Unit: Count}, "the peer has 2.0 times as many"},
		{Line{Peer: 4, Unit: Count}, "only the peer has any"},
		{Line{Ratio: 1.5, NoPeer: true}, "no peer: the second figure is 150 % of the first"},
		{Line{Peer: math.NaN(), Hark: 1}, "not measured"},
	} {
		if got := c.line.inWords(); got != c.want {
			t.Errorf("%s: got %q; want %q", c.line, got, c.want)
		}
	}
}

func TestFormat_showsValuesInAReadableSize(t *testing.T) {
	for _, c := range []struct {
		value float64
		unit  Unit
		want  string
	}{
		{0.0000000512, Seconds, "51.2ns"}, {2e-3, Seconds, "2.00ms"}, {100, Seconds, "100s"},
		{0, Seconds, "0.00ns"},
		{512, Bytes, "512B"}, {2.5 * (1 << 30), Bytes, "2.50GiB"}, {3 << 20, Bytes, "3.00MiB"},
		{7.654, Times, "7.65"},
	} {
		if got := Format(c.value, c.unit); got != c.want {
			t.Errorf("Format(%v, %s) = %s; want %s", c.value, c.unit, got, c.want)
		}
	}
}

func TestReplaceFile_replacesOnlyTheTextBetweenTheMarkers(t *testing.T) {
	name := filepath.Join(t.TempDir(), "perf.md")
	old := "before\n" + Begin + "\nold\n" + End + "\nafter\n"
	if err := os.WriteFile(name, []byte(old), 0o600); err != nil {
		t.Fatal(err)
	}

	for range 2 { // the second time changes nothing
		if err := ReplaceFile(name, "new\n"); err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(name)
		want := "before\n" + Begin + "\nnew\n" + End + "\nafter\n"
		if err != nil || string(got) != want {
			t.Errorf("got  %q, %v\nwant %q", got, err, want)
		}
	}
}

func TestReplaceFile_keepsLinksAndModes(t *testing.T) {
	dir, others := t.TempDir(), t.TempDir()
	name, link, old := filepath.Join(dir, "perf.md"), filepath.Join(others, "link.md"), Begin+End
	if err := os.WriteFile(name, []byte(old), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(name, link); err != nil {
		t.Fatal(err)
	}

	if err := CheckFile(link); err != nil {
		t.Error(err)
	}
	if got, err := os.ReadFile(name); err != nil || string(got) != old {
		t.Errorf("after CheckFile the document is %q, %v", got, err)
	}

	if err := ReplaceFile(link, "new"); err != nil {
		t.Fatal(err)
	}
	info, err := os.Lstat(name)
	if err != nil || info.Mode() != 0o600 {
		t.Errorf("the mode is %v, %v; want 0600", info.Mode(), err)
	}
	if got, err := os.ReadFile(link); err != nil || string(got) != Begin+"\nnew\n"+End {
		t.Errorf("got %q, %v", got, err)
	}
	if info, err := os.Lstat(link); err != nil || info.Mode()&os.ModeSymlink == 0 {
		t.Errorf("the link is %v, %v", info.Mode(), err)
	}

	for _, d := range []string{dir, others, filepath.Dir(others)} {
		if rest, err := filepath.Glob(filepath.Join(d, ".*")); err != nil || len(rest) > 0 {
			t.Errorf("temporary files are left: %s, %v", rest, err)
		}
	}
}

func TestCheckFile_rejectsDocumentsThatCannotBeReplaced(t *testing.T) {
	name := filepath.Join(t.TempDir(), "perf.md")
	if err := CheckFile(name); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without a file: %v", err)
	}

	if err := os.WriteFile(name, []byte("no markers"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := CheckFile(name); err == nil || !strings.Contains(err.Error(), Begin) {
		t.Errorf("without markers: %v; want their names", err)
	}

	if os.Geteuid() == 0 {
		return // root may write all files
	}
	if err := os.WriteFile(name, []byte(Begin+End), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(name, 0o400); err != nil {
		t.Fatal(err)
	}
	if err := CheckFile(name); !errors.Is(err, os.ErrPermission) {
		t.Errorf("read-only: %v", err)
	}
}

func TestReplace_rejectsADocumentWithoutOnePairOfMarkers(t *testing.T) {
	for _, document := range []string{
		"", Begin, End, End + Begin, Begin + Begin + End, Begin + End + End,
	} {
		if got, err := Replace([]byte(document), "new"); err == nil {
			t.Errorf("Replace(%q) = %q; want an error", document, got)
		}
	}
}

func TestMergeFile_keepsTheOtherRows(t *testing.T) {
	document := func(lines ...Line) string {
		return "head\n" + Begin + "\nmachine\n\n" + Table(lines) + End + "\ntail\n"
	}
	name := filepath.Join(t.TempDir(), "perf.md")
	old := document(Line{Name: "a-b"}, Line{Name: "a"}, Line{Name: "z"})
	if err := os.WriteFile(name, []byte(old), 0o600); err != nil {
		t.Fatal(err)
	}

	merged := []Line{{Name: "last"}, {Name: "a", Hark: 2}, {Name: "new"}}
	if err := MergeFile(name, merged); err != nil {
		t.Fatal(err)
	}

	want := document(Line{Name: "a-b"}, Line{Name: "a", Hark: 2},
		Line{Name: "new"}, Line{Name: "z"}, Line{Name: "last"})
	if got, err := os.ReadFile(name); err != nil || string(got) != want {
		t.Errorf("got %v:\n%s\nwant:\n%s", err, got, want)
	}
}

func TestTable_groupsTheRowsBySection(t *testing.T) {
	a := Line{
		Name: "a", Section: "One", Work: "w",
		Peer: 2, Hark: 1, Unit: Seconds, Ratio: 0.5, PeerSpread: 0.2, HarkSpread: 0.07,
	}
	b := Line{Name: "b", Section: "Two"}
	c := Line{Name: "c", Section: "One"}

	want := "### One\n\n" + tableHead +
		"| a | w | 2.00s | 1.00s | 0.500 | the peer needs 2.0 times as much<br>spread: 20 % and 7 % |\n" +
		c.tableRow() + "\n\n### Two\n\n" + tableHead + b.tableRow() + "\n"
	if got := Table([]Line{a, b, c}); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestTable_hasNoEmptyCellAfterASingleRound(t *testing.T) {
	spread := Spread([]float64{1})
	l := Line{Name: "a", Work: "w", Peer: 1, Hark: 1, Unit: Count, Ratio: 1, PeerSpread: spread, HarkSpread: spread}
	if got, want := l.tableRow(), "| a | w | 1 | 1 | 1.00 | about the same |"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
