package bubble

import "testing"

// Run panics here if synctest has changed the text of its panic.
func TestRun_toleratesGoroutinesThatAreLeft(t *testing.T) {
	stall := Run(t, func() {
		never := make(chan struct{})
		go func() { <-never }()
	})
	if stall != nil {
		t.Error(stall)
	}
}
