// Package forms tests that informers and controllers behave alike, however
// their namespaces are chosen and however they store objects. It contains only
// tests, which use Hark's public API against harktest, in virtual time.
//
// Each test checks one behaviour, and runs for every combination of the
// following to which that behaviour applies:
//
//   - a user: the code that gets the objects, such as an event handler;
//   - a scope: how the namespaces are chosen, such as by a label selector;
//   - a form: how the cache keeps the objects, such as on demand.
//
// table_test.go lists them, so a new scope or form needs only a row there. To
// run one combination:
//
//	go test ./suites/virtual/forms -run TestChanges/reader/selector/on_demand
package forms
