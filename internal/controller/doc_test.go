// Package controller_test tests the library's controller as a whole, through its
// public API, on harktest in virtual time. Each file has one subject. The tests of
// finalizers, authorship, tracked reads and own writes are beside their packages.
//
// Tests that need a Lease to end at an exact step play the part of the Elector:
// see fakeLease.
package controller_test
