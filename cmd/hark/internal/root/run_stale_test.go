package root

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/harktest"
)

var waitingKey = regexp.MustCompile(`(?m)^hark_waiting_keys\S* 1$`)

// runWithStaleSecrets runs a job for ConfigMaps, and then forbids its related
// Secrets until lift is called.
func (c *cluster) runWithStaleSecrets(flags ...string) (hark *live, lift func()) {
	hooks := hurried
	hooks.Reflector.StaleAfter = 200 * time.Millisecond
	args := append([]string{
		"hark", "run", "--kubeconfig", c.kubeconfig, "configmaps", "--related", "namespace=secrets",
	}, flags...)
	hark = startWith(c.t, hooks, nil, append(args, "--", program(c.t, "related"))...).listens(2)

	// Closing the watches makes hark send new requests, which are then forbidden.
	lift = c.forbid("secrets", "")
	c.CloseWatches()
	return hark, lift
}

func TestRun_waitsAndIsNotReadyWhileACacheIsStale(t *testing.T) {
	addr, get := healthAddress(t)
	c := newCluster(t, harktest.Options{})
	hark, lift := c.runWithStaleSecrets("--health", addr)
	hark.says("Secret: the cache is stale, because the watch is interrupted; " +
		"runs that need it wait until the watch is back\n")

	c.createSecret("default", "unseen")
	c.createConfigMap("a", "1")
	waitUntil(t, "a waiting key", func() bool {
		_, metrics := get("/metrics")
		return waitingKey.MatchString(metrics)
	})
	if code, body := get("/readyz"); code != http.StatusServiceUnavailable ||
		!strings.Contains(body, "stale cache of secrets") {
		t.Errorf("/readyz: %d %q; want 503 and the stale kind", code, body)
	}

	lift()
	hark.prints("map[namespace:[unseen]]")
	if strings.Contains(hark.out.String(), "map[]") {
		t.Errorf("the program has got an empty list:\n%s", hark.out)
	}
	waitUntil(t, "readiness", func() bool {
		code, _ := get("/readyz")
		return code == http.StatusOK
	})
}

func TestRun_goesOnAndStaysReadyWithAllowStale(t *testing.T) {
	addr, get := healthAddress(t)
	c := newCluster(t, harktest.Options{})
	c.createSecret("default", "old")
	hark, _ := c.runWithStaleSecrets("--health", addr, "--allow-stale")
	hark.says("Secret: the cache is stale, because the watch is interrupted; " +
		"runs get old objects, as --allow-stale says\n")

	c.createConfigMap("a", "1")
	hark.prints("map[namespace:[old]]")
	if code, body := get("/readyz"); code != http.StatusOK {
		t.Errorf("/readyz: %d %q; want 200", code, body)
	}
}
