package root

import (
	"os"
	"testing"

	"go.uber.org/goleak"
)

// childVariable makes the test binary run as a program instead of the tests.
const childVariable = "HARK_TEST_CHILD"

// roles has the programs that the test binary can play, by the value of
// childVariable. The test files add theirs in init.
var roles = map[string]func(){}

// A command must end all goroutines that it has started.
func TestMain(m *testing.M) {
	if play := roles[os.Getenv(childVariable)]; play != nil {
		play()
		return
	}
	goleak.VerifyTestMain(m)
}
