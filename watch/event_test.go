package watch

import "testing"

func TestCause_hasAName(t *testing.T) {
	for cause, want := range map[Cause]string{
		CauseInitial: "initial", CauseWatch: "watch", CauseRelist: "relist", CauseResync: "resync",
		0: "unknown", 99: "unknown",
	} {
		if got := cause.String(); got != want {
			t.Errorf("Cause(%d) = %q; want %q", cause, got, want)
		}
	}
}
