// Package forms tests that informers and controllers behave alike, however their namespaces are chosen, and in whichever
// form they keep objects. It uses only the public API, on harktest in virtual time.
//
// Each test is one behaviour. It runs for each user, scope and form of table_test.go to which it applies, so a new
// scope or form needs only a row there. To run one combination:
//
//	go test ./e2e/forms -run TestChanges/reader/selector/on_demand
package forms
