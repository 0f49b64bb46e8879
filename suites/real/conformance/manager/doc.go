// Package manager tests that an unmodified controller-runtime manager works
// with harktest, Hark's API server for Go tests. It contains only tests.
package manager
