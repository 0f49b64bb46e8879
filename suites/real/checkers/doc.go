// Package checkers tests Hark's guarantees on a real API server, with random
// changes and random faults. It contains only tests, which need Unix. "make
// checkers" runs them.
//
// There are three checkers. Numbers such as G3 refer to the guarantees in
// contributing/guarantees.md.
//
//   - TestHistory compares each read of many caches with the history of the
//     server (G1, G14, G22, G30).
//   - TestSoak checks that the last reconcile of each object has seen the final
//     state of everything that it reads (G3, G14, G23).
//   - TestShards kills, stops and pauses three processes that divide the objects
//     of one controller among themselves (G15, G16, G22, G23, G30).
//
// Each checker prints its seed, and how much it has done. A run that has
// injected no fault or has checked nothing proves nothing, so it fails too.
// After a failure, the checker keeps Hark's logs and prints their directory.
//
// Set HARK_SEED to repeat the random choices of a run. That cannot repeat the
// timing of a real server, so a rare violation may need several runs. The flag
// -duration sets for how long changes and faults are injected, and -servers
// names a directory with another kube-apiserver and etcd.
package checkers
