// Package planted measures what harktest.Check finds. Sieve
// (https://github.com/sieve-project/sieve, OSDI 2022) found 18 bugs in public
// operators that need a crash or a missed event. Each is planted here in a small
// controller, which has a switch for its fix. Check must raise an alarm for 15
// of them, and none for a fixed controller.
//
// cases_test.go lists the bugs. To read the report of one:
//
//	go test ./harktest/internal/planted -v -run TestCheck/rabbitmq-782/buggy
package planted
