// Package fault keeps the faults that a test injects with
// harktest.Server.Inject. Each is a Rule in the server's Set. Package httpapi
// asks the Set which rules apply to a request, and carries them out.
package fault
