// Package programs checks that Hark harms no ordinary program. Its parent has
// reconcilers that somebody has thought of, and this package generates them.
//
// A seed gives a description: a program, and the conditions under which it runs
// (description_test.go, generate_test.go). The program is a sequence of reads,
// writes and calls of a cloud (steps_test.go). It runs in virtual time against
// harktest on three sides: stock controller-runtime, which is called the peer,
// harkctrl and hark.Manager (side_test.go).
//
// If the program settles on the peer, it must also reach the right state on
// Hark's sides (goal_test.go), with at most twice the writes, reconciles and time
// (judge_test.go). Anything beyond that needs an allowance, which quotes the
// sentence of the docs that tells users about it (allowance_test.go).
//
// A seed does not fix the order of goroutines, or the jitter of a backoff, so
// either side can be lucky. If Hark breaks a rule, the description is therefore
// run again, each time with a slightly different timing. It fails if Hark breaks
// that rule in three of twelve attempts, beside the peer's worst figures in thirty.
// So a race fails the test unless it is rare, or the peer has it too.
//
// A description that fails is shrunk, and printed with the command that repeats
// it:
//
//	make parity-generated SEED=42 TRACE=1
package programs
