// Package cases has tests for bugs of other controllers and clients. They run against an API server
// in memory. contributing/cases.md lists the cases.
package cases
