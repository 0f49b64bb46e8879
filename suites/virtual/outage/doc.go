// Package outage checks that a large program gets through an outage at least as
// well on Hark as on client-go or controller-runtime. Run it with "make outages".
//
// The program has many informers, busy workers and a Lease, and usually a rate
// limit. Whatever one of its informers does after a failure, all of them do at
// the same moment. That is the difference to suites/virtual/parity, which compares many
// reconcilers with a few informers each.
//
// TestOutages is a table, which is played in virtual time:
//
//   - A shape describes the program and its client: see outage_test.go.
//   - An event is what happens to the server or the network: see events_test.go.
//   - A side is the library on which the program is built: see programs_test.go.
//
// A cell is one shape in one event. A comparison is bad if one of Hark's sides
// loses a Lease that its peer keeps, or is clearly worse in another figure. The
// limits and the tolerated differences are in compare_test.go.
//
// A cell passes at its first good comparison. Only after a bad one are both sides
// run again, up to seven times. So the table finds a defect that shows in nearly
// every run, and can miss one that loses the Lease only now and then. The
// scenario files of the reflector check each rule exactly.
//
// With -short only a few cells are played, and with -all every one. -v prints
// the figures. To see the requests and log lines of a cell, select it with -run,
// and add -requests.
//
// TestSequences plays random sequences of faults to a single informer, and is
// never repeated. Over a fixed set of scripts, Hark's cache must be wrong for no
// longer than client-go's, and it must request no more lists, apart from two
// margins that the test explains. Unless there was a restore, each script must end
// with a correct cache. With -short, only that last rule is checked. -first-script
// selects other scripts, and HARK_SEED a single one.
package outage
