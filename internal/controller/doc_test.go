// Package controller_test tests the library's controller as a whole, through its public API, on harktest in virtual time.
// Each file has one subject.
package controller_test
