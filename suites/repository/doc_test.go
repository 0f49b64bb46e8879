// Package repository has the tests that check the repository itself: the list of the public API,
// the order of the packages, the modules' requirements, and the tests that the docs name.
package repository
