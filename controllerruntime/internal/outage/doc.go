// Package outage checks that a large program gets through an outage at least as
// well on Hark as on client-go or controller-runtime. Run it with "make outages".
//
// The program has many informers, busy workers and a Lease, and usually a rate
// limit. Whatever one of its informers does after a failure, all of them do at
// the same moment. That is the difference to e2e/parity, which compares many
// reconcilers with a few informers each.
//
// The test is a table, which is played in virtual time:
//
//   - A shape describes the program and its client: see outage_test.go.
//   - An event is what happens to the server or the network: see events_test.go.
//   - A side is the library on which the program is built: see programs_test.go.
//
// A cell is one shape in one event. It fails if one of Hark's sides loses a
// Lease that its peer keeps, or is clearly worse in another figure. The limits
// and the tolerated differences are in compare_test.go.
//
// With -short only a few cells are played, and with -all every one. -v prints
// the figures. To see the requests and log lines of a cell, select it with -run,
// and add -requests.
package outage
