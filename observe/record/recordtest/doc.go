// Package recordtest tests code against a recording, in virtual time.
//
// Play tests a function that works on one object at a time. It runs the function
// with hark's informer, queue and workers, and checks that no change was lost,
// that no key ran twice at once, and what the final state is. The seed chooses the
// delays of the runs, so each seed tests another order of events, and the same
// seed repeats it.
//
// Stage and Probe test a whole controller, of hark or of another library. A Stage
// replays the recording on a harktest server. A Probe wraps the controller's
// function and checks its runs.
//
//	recording := recordtest.Load(t, "testdata/rollout.hark")
//	for seed := range uint64(100) {
//		result := recordtest.Play(t, recording, recordtest.Options{Seed: seed, Work: …})
//		…
//	}
package recordtest
