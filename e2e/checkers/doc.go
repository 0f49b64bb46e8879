// Package checkers tests Hark's guarantees on a real API server, with random changes and random faults.
// It has only tests, which need Unix. "make checkers" runs them.
//
//   - TestHistory compares each read of many caches with the history of the server (G1, G14, G22, G30).
//   - TestSoak checks that the last reconcile of each key has seen the final state of all that it reads (G3, G14, G23).
//   - TestShards kills, stops and pauses three processes that share their keys (G15, G16, G22, G23, G30).
//
// Each checker prints its seed and its amounts. It also fails if it has injected no fault or has checked nothing.
// After a failure it keeps Hark's logs, and prints their directory.
//
// HARK_SEED repeats the random choices of a run. It cannot repeat the timing of a real server, so a rare
// violation may need several runs. The flag -duration sets the time of the changes and faults, and -servers names a
// directory with another kube-apiserver and etcd.
package checkers
