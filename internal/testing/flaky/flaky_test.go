package flaky

import (
	"net/http"
	"testing"
)

func TestNetwork_deliversAWriteWithoutABody(t *testing.T) {
	answer := func(_ http.RoundTripper, r *http.Request) (*http.Response, error) {
		if r.Body != nil {
			t.Error("the request has gained a body")
		}
		return Respond(r, http.StatusOK, "{}"), nil
	}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodDelete, "/a", nil)
	if err != nil {
		t.Fatal(err)
	}

	response, err := New(Options{}).Wrap(transport{intercept: answer}).RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
}
