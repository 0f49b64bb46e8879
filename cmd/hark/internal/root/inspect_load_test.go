package root

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
)

func TestInspect_saysHowOldTheCachedBytesAre(t *testing.T) {
	now := time.Now()
	status := dashapi.Status{Schema: dashapi.Schema, Time: now, Load: dashapi.Load{
		Namespaces: []dashapi.NamespaceLoad{{Name: "shop", Bytes: 1000}},
		BytesTime:  now.Add(-25 * time.Second),
	}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(status)
	}))
	defer server.Close()

	got := run(t.Context(), nil, "hark", "inspect", server.URL)
	if !strings.Contains(got.out, "The cached bytes were counted 25s ago") {
		t.Errorf("no age in\n%s", got)
	}
}
