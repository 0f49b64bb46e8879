package workqueue

import "testing"

// A stray Done can end a run between a worker's Get and its newAttempt, and an Add can then
// make a new entry for the item.
func TestNewAttempt_describesAnEntryThatHasNeverRun(t *testing.T) {
	q := New(Timed(Options[string]{}))
	q.Add("a")

	if a := q.newAttempt("a"); a.Item != "a" || a.Tries != 1 || a.Waited != 0 {
		t.Errorf("got %+v, want the first try of a, without a wait", a)
	}
}
