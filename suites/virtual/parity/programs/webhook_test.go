package programs

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/suites/virtual/parity/internal/testbed"
)

var decoder = serializer.NewCodecFactory(testbed.Scheme).UniversalDeserializer()

// sendStamped sends a write as if a mutating webhook put the time into an
// annotation. harktest calls no webhooks, so it changes the request.
func sendStamped(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	if r.URL.Query().Has("dryRun") {
		return next.RoundTrip(r)
	}
	contentType := r.Header.Get("Content-Type")
	if r.Method == http.MethodPatch && contentType != string(types.MergePatchType) {
		return sendAndStamp(next, r)
	}

	body, err := io.ReadAll(r.Body)
	_ = r.Body.Close()
	if err != nil {
		return nil, err
	}
	if contentType == runtime.ContentTypeProtobuf {
		contentType = runtime.ContentTypeJSON
		if body, err = protobufToJSON(body); err != nil {
			return nil, err
		}
	}
	if body, err = withStamp(body); err != nil {
		return nil, err
	}
	return next.RoundTrip(withBody(r, contentType, body))
}

// sendAndStamp stamps by a second write, and returns its response. A stamp in the
// body of an apply would belong to the applier, unlike that of a webhook.
func sendAndStamp(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	first, err := next.RoundTrip(r)
	if err != nil || !isSuccess(first) {
		return first, err
	}
	_, _ = io.Copy(io.Discard, first.Body)
	_ = first.Body.Close()

	body, err := withStamp([]byte("{}"))
	if err != nil {
		return nil, err
	}
	stamp := withBody(r, string(types.MergePatchType), body)
	stamp.URL.RawQuery = "fieldManager=webhook"
	return next.RoundTrip(stamp)
}

func protobufToJSON(body []byte) ([]byte, error) {
	object, kind, err := decoder.Decode(body, nil, nil)
	if err != nil {
		return nil, err
	}
	object.GetObjectKind().SetGroupVersionKind(*kind)
	return json.Marshal(object)
}

// withStamp adds the stamp to an object or a merge patch.
func withStamp(body []byte) ([]byte, error) {
	var fields map[string]any
	if err := json.Unmarshal(body, &fields); err != nil {
		return nil, err
	}
	stamp := fmt.Sprint(time.Now().UnixNano())
	if err := unstructured.SetNestedField(fields, stamp, "metadata", "annotations", "webhook"); err != nil {
		return nil, err
	}
	return json.Marshal(fields)
}

func withBody(r *http.Request, contentType string, body []byte) *http.Request {
	r = r.Clone(r.Context())
	r.Header.Set("Content-Type", contentType)
	r.Body = io.NopCloser(bytes.NewReader(body))
	r.GetBody = nil
	r.ContentLength = int64(len(body))
	return r
}
