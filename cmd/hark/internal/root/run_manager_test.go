package root

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	"github.com/gocampus/hark/harktest"
)

func init() {
	roles["manager"] = func() { fmt.Println("manager=" + os.Getenv("HARK_FIELD_MANAGER")) }
}

func TestRun_givesEachJobItsOwnFieldManager(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	managerOf := func(argument string, flags ...string) string {
		t.Helper()
		hark := c.run(append(append([]string{"configmaps"}, flags...),
			"--", program(t, "manager"), argument)...)
		hark.prints("manager=")
		hark.interrupt()
		return regexp.MustCompile(`manager=(.*)`).FindStringSubmatch(hark.out.String())[1]
	}

	first := managerOf("one")
	if again := managerOf("one", "--workers", "3"); again != first {
		t.Errorf("the same job is %q, and then %q", first, again)
	}

	for _, other := range []string{
		managerOf("two"),
		managerOf("one", "-l", "!x"),
		managerOf("one", "--when", "true"),
	} {
		if other == first {
			t.Errorf("two jobs are %q", first)
		}
	}

	lease := []string{"--leader-elect", "--leader-elect-resource-name", "job"}
	if before, after := managerOf("one", lease...), managerOf("two", lease...); before != after {
		t.Errorf("a job with a named Lease is %q, and then %q", before, after)
	}

	if named := managerOf("one", "--field-manager", "mine"); named != "mine" {
		t.Errorf("--field-manager mine gives %q", named)
	}
}
