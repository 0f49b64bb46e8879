// Package parity checks that an ordinary controller is as fast and as cheap on
// Hark as on controller-runtime. Run it with "make parity".
//
// Each reconciler is written once, and follows a pattern found in real
// operators. It runs in virtual time against harktest, Hark's API server for
// tests, in four setups that are called sides:
//
//   - stock controller-runtime, which is called the peer;
//   - the same setup on harkctrl, Hark's cache for controller-runtime, with the
//     wrapper that harkctrl.Wrap puts around the reconciler;
//   - harkctrl with its wrapper, Hark's queue and clientgo.ReadYourWrites;
//   - hark.Controller with its default options.
//
// Each side runs with and without client-go's default rate limit. In both cases
// it runs undisturbed, with watch events that arrive late, and with single
// requests that the server refuses with status 429. faults_test.go adds lasting
// faults, such as a forbidden kind, and tries them with one replica, with two,
// and with a failover.
//
// A row of the result compares one of Hark's sides with the peer, for one
// reconciler under one condition. It passes if Hark reaches the end state, logs
// no false warning, and takes at most a tenth more time, requests and bytes.
// hark.Controller may also send one small request for each write whose response
// has no version. These rules are in compare_test.go.
//
// The package programs below this one does the same for random programs.
package parity
