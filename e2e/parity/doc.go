// Package parity checks that an ordinary controller is as quick and as cheap on Hark as on controller-runtime.
// Run it with make parity.
//
// Each reconciler is written once, after a pattern of real operators. It runs in virtual time against harktest,
// on four sides: stock controller-runtime, which is the peer; the same setup on harkctrl, with its wrapper; that
// with Hark's queue; and hark.Controller with its default options. Each runs with and without client-go's
// default rate limit, and then undisturbed, with a late watch, and with single requests refused by 429.
// faults_test.go adds faults that last, such as a forbidden kind, with one replica, with two, and with a failover.
//
// A row of the result compares one of Hark's sides with the peer, for one reconciler under one condition.
// It passes if Hark reaches the end state, logs no false warning, and takes at most a tenth more time, requests
// and bytes. Hark may also send one small request for each write whose response has no version.
// compare_test.go has these rules.
package parity
