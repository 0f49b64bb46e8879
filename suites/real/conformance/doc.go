// Package conformance compares harktest, Hark's API server for Go tests, with a
// real kube-apiserver.
//
// The scenarios in testdata are requests that are sent to both servers. The
// test fails if the transcripts of the responses differ. The accepted
// differences are in testdata/differences.txt, with their reasons.
//
// Another test sends random sequences of writes, with several field managers.
// The environment variable HARK_SEED sets their seed, and the flag -sequences
// their number.
//
// The package also tests Hark itself on the real server. For example, the tests of
// children compare hark.Apply with CreateOrUpdate, and one of them applies random
// children between random edits. The flag -lives sets their number.
//
// Some values always differ between two servers: uids, times and random names.
// These are normalized. A resourceVersion is replaced by its rank in the
// transcript, so the order of versions is still compared.
//
// Run it with "make conformance" in the root of the repository. It builds and
// starts an API server without controllers. HARK_CONFORMANCE_KUBECONFIG names
// another server to compare with. HARK_CONFORMANCE_PRINT=1 shows the real server's
// answers with -v.
//
// # Scenario files
//
// A file holds scenarios on one subject. "=== name" begins a scenario, "#" a
// comment. A blank line ends a step. The first line of a step is one of
//
//	GET|POST|PUT|PATCH|DELETE|HEAD|OPTIONS path   a request; a watch is read to its end
//	WATCH name path                               opens a watch for READ
//	READ name count                               reads this number of events from it
//	CLOSE name                                    closes it
//	COMPACT                                       removes all old versions from the server
//	$ command                                     a shell command, such as kubectl
//
// The next lines are "+ Header: value", then the body or standard input. A line
// "let name = path" stores a field of the response as {name} for later steps.
// These variables exist from the start:
//
//	{ns}              a namespace for the scenario
//	{core}, {apps}    its paths in the groups "" and apps/v1
//	{id}              for names of cluster-scoped objects
//	{big}             a text that is too long for any request
//
// The real server may answer a read of version 0, or of any old version, from a
// cache that lags behind. To get a certain response, first list without a version,
// or read with the version of the last write.
package conformance
