// Package must lets tests and benchmarks use a call that is not expected to fail
// as an expression. It has no imports, so the tests of any package can use it.
package must

// Get returns value, or panics if err is not nil.
func Get[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
