// Package manager tests that an unmodified controller-runtime manager works with
// harktest. It contains only tests.
package manager
