package process

import (
	"os"
	"testing"

	"go.uber.org/goleak"
)

// roleVariable makes the test binary run as a program instead of the tests.
const roleVariable = "HARK_PROCESS_TEST_ROLE"

// roles holds the programs that roleVariable can name.
var roles = map[string]func(){}

func TestMain(m *testing.M) {
	if play := roles[os.Getenv(roleVariable)]; play != nil {
		play()
		return
	}
	goleak.VerifyTestMain(m)
}

// program returns the test binary with a role.
func program(role string, env ...string) Spec {
	return Spec{Path: os.Args[0], Env: append(append(os.Environ(), roleVariable+"="+role), env...)}
}
