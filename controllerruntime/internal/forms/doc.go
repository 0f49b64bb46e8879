// Package forms tests that informers and controllers behave alike, however their namespaces are chosen, in whichever
// form they keep objects, and whether they are Hark's own or run on the adapter harkctrl. It uses only the public API, on
// harktest in virtual time. It lies in this module because the library must not require controller-runtime.
//
// Each test is one behaviour. It runs for each user, scope and form of table_test.go to which it applies, so a new
// scope or form needs only a row there. To run one combination:
//
//	go test ./controllerruntime/internal/forms -run TestChanges/reader/selector/on_demand
//
// The adapter's namespaces are all or named, as in controller-runtime. So the tests of scopes that change do not run for it:
// TestNamespace_entersAndLeavesWithoutADeletion and TestFinalizer_staysWhileItsNamespaceIsAway. Other behaviours that it
// lacks call skipOnAdapter with the reason.
package forms
