package listwatch

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/client/neterr"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/testing/wiretest"
	"github.com/gocampus/hark/kube"
)

func TestStatus_hasTheRightErrorType(t *testing.T) {
	const none = metav1.StatusReasonUnknown
	for _, tc := range []struct {
		code   int
		reason metav1.StatusReason
		text   string
		cause  metav1.CauseType
		want   watcherr.Type
	}{
		{410, metav1.StatusReasonExpired, "too old resource version: 1 (2)", "", watcherr.Expired},
		{410, metav1.StatusReasonGone, "", "", watcherr.Expired},
		{410, none, "", "", watcherr.Expired},
		{200, metav1.StatusReasonExpired, "", "", watcherr.Expired},
		{504, metav1.StatusReasonTimeout, "Timeout: Too large resource version: 9, current: 5",
			"ResourceVersionTooLarge", watcherr.TooLargeVersion},
		{504, metav1.StatusReasonTimeout, "Timeout: Too large resource version: 9, current: 5",
			"", watcherr.TooLargeVersion},
		{504, none, "Too large resource version: 9, current: 5", "", watcherr.TooLargeVersion},
		{504, metav1.StatusReasonTimeout, "request did not complete", "", watcherr.Unavailable},
		{500, none, "Too large resource version", "", watcherr.Unavailable},
		{429, metav1.StatusReasonTooManyRequests, "", "", watcherr.TooManyRequests},
		{429, none, "", "", watcherr.TooManyRequests},
		{401, metav1.StatusReasonUnauthorized, "Unauthorized", "", watcherr.Unauthorized},
		{401, none, "", "", watcherr.Unauthorized},
		{403, metav1.StatusReasonForbidden, "", "", watcherr.Forbidden},
		{403, none, "", "", watcherr.Forbidden},
		{404, metav1.StatusReasonNotFound, "", "", watcherr.NotFound},
		{404, none, "", "", watcherr.NotFound},
		{400, metav1.StatusReasonBadRequest, "", "", watcherr.Invalid},
		{400, none, "", "", watcherr.Invalid},
		{405, metav1.StatusReasonMethodNotAllowed, "", "", watcherr.Invalid},
		{405, none, "", "", watcherr.Invalid},
		{406, metav1.StatusReasonNotAcceptable, "", "", watcherr.Invalid},
		{415, metav1.StatusReasonUnsupportedMediaType, "", "", watcherr.Invalid},
		{422, metav1.StatusReasonInvalid, "", "", watcherr.Invalid},
		{422, none, "", "", watcherr.Invalid},
		{500, metav1.StatusReasonInternalError, "", "", watcherr.Unavailable},
		{503, metav1.StatusReasonServiceUnavailable, "", "", watcherr.Unavailable},
		{502, none, "", "", watcherr.Unavailable},
		{409, metav1.StatusReasonConflict, "", "", watcherr.Unavailable},
		{204, none, "", "", watcherr.Unavailable},
	} {
		status := metav1.Status{Code: int32(tc.code), Reason: tc.reason, Message: tc.text}
		if tc.cause != "" {
			status.Details = &metav1.StatusDetails{Causes: []metav1.StatusCause{{Type: tc.cause}}}
		}

		t.Run(fmt.Sprintf("%d %s %s", tc.code, tc.reason, tc.text), func(t *testing.T) {
			both(t, func(t *testing.T, mediaType string) {
				if tc.code >= 300 {
					checkAnswer(t, mediaType, status, tc.want)
				}
				checkErrorEvent(t, mediaType, status, tc.want)
			})
		})
	}
}

// checkAnswer refuses a list with status.
func checkAnswer(t *testing.T, mediaType string, status metav1.Status, want watcherr.Type) {
	client := serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", mediaType)
		w.WriteHeader(int(status.Code))
		io.WriteString(w, failure(t, mediaType, status))
	})

	err := watchError(t, listError(t.Context(), New(client, podKind, Options{})))
	if err.Type != want || err.Code != int(status.Code) {
		t.Errorf("the list fails with %s, code %d; want %s", err.Type, err.Code, want)
	}
	if !strings.HasPrefix(err.Message, "list pods in all namespaces: ") ||
		!strings.Contains(err.Message, status.Message) {
		t.Errorf("the message is %q; want the request and what the server said", err.Message)
	}
}

// checkErrorEvent ends a watch with an ERROR event of status.
func checkErrorEvent(t *testing.T, mediaType string, status metav1.Status, want watcherr.Type) {
	client := serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", mediaType+";stream=watch")
		status.Status = metav1.StatusFailure
		writeEvent(t, w, mediaType, "ERROR", &status)
	})
	stream, err := New(client, podKind, Options{}).Watch(t.Context(), protocol.WatchOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()

	event, err := stream.Next()
	if err != nil || event.Type != protocol.EventError ||
		event.Err.Type != want || event.Err.Code != int(status.Code) {
		t.Errorf("the event is %+v, %v; want an ERROR that is %s", event, err, want)
	}
}

func TestWatch_quotesAnErrorEventWithoutAStatus(t *testing.T) {
	both(t, func(t *testing.T, mediaType string) {
		client := serve(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", mediaType)
			writeEvent(t, w, mediaType, "ERROR", wiretest.Pod("strange", "1"))
		})
		event, err := open(t, client).Next()
		if err != nil || event.Type != protocol.EventError || event.Err == nil {
			t.Fatalf("the event is %+v, %v; want an ERROR", event, err)
		}

		const want = "watch pods in all namespaces: the server answered with an error and no reason: "
		if event.Err.Type != watcherr.Unavailable ||
			!strings.HasPrefix(event.Err.Message, want) ||
			!strings.Contains(event.Err.Message, "strange") {
			t.Errorf("the error is %s, %q; want unavailable, %q and the object",
				event.Err.Type, event.Err.Message, want)
		}
	})
}

func TestForbidden_keepsTheServersMessage(t *testing.T) {
	const words = `pods is forbidden: User "eve" cannot list resource "pods" in API group "" in the namespace "default"`
	client := serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", wire.ContentTypeJSON)
		w.WriteHeader(http.StatusForbidden)
		io.WriteString(w, failure(t, wire.ContentTypeJSON, metav1.Status{
			Code: 403, Reason: metav1.StatusReasonForbidden, Message: words,
		}))
	})

	err := listError(t.Context(), New(client, podKind, Options{Namespace: "default"}))
	if got := watchError(t, err).Message; got != words {
		t.Errorf("the message is %q; want %q", got, words)
	}
}

func TestRetryAfter_isReadFromTheResponse(t *testing.T) {
	for _, tc := range []struct {
		name    string
		header  string
		details int32
		want    time.Duration
	}{
		{"none", "", 0, 0},
		{"a header in seconds", "7", 0, 7 * time.Second},
		{"details of the body", "", 3, 3 * time.Second},
		{"the header before the body", "7", 3, 7 * time.Second},
		{"a date", "Mon, 01 Jan 2001 00:00:00 GMT", 0, 0},
		{"nonsense", "soon", 0, 0},
		{"a negative number", "-5", -5, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			both(t, func(t *testing.T, mediaType string) {
				client := serve(t, func(w http.ResponseWriter, r *http.Request) {
					w.Header().Set("Content-Type", mediaType)
					if tc.header != "" {
						w.Header().Set("Retry-After", tc.header)
					}
					w.WriteHeader(http.StatusTooManyRequests)
					io.WriteString(w, failure(t, mediaType, metav1.Status{
						Code: 429, Reason: metav1.StatusReasonTooManyRequests,
						Details: &metav1.StatusDetails{RetryAfterSeconds: tc.details},
					}))
				})

				err := watchError(t, listError(t.Context(), New(client, podKind, Options{})))
				if err.RetryAfter != tc.want || err.Type != watcherr.TooManyRequests {
					t.Errorf("%s, wait %s; want %s", err.Type, err.RetryAfter, tc.want)
				}
			})
		})
	}
}

func TestList_quotesAResponseThatIsNotFromAnAPIServer(t *testing.T) {
	long := strings.Repeat("all work and no play ", 1000)
	for _, tc := range []struct {
		name        string
		code        int
		contentType string
		body        string
		kind        watcherr.Type
		want        string
	}{
		{"a proxy's page", 502, "text/html",
			"<html><head><Title>\n502 Bad  Gateway</title></head><body>…</body>",
			watcherr.Unavailable,
			`list pods in all namespaces: the server answered 502 Bad Gateway: "502 Bad Gateway"`},
		{"plain text", 503, "text/plain", "upstream connect error\n\x1b[31mreset\n", watcherr.Unavailable,
			`list pods in all namespaces: the server answered 503 Service Unavailable: "upstream connect error \x1b[31mreset"`},
		{"nothing", 500, "", "", watcherr.Unavailable,
			`list pods in all namespaces: the server answered 500 Internal Server Error`},
		{"a path that is not served", 404, "text/plain; charset=utf-8",
			"404 page not found\n", watcherr.NotFound,
			`list pods in all namespaces: the server could not find the requested resource`},
		{"the same from Kubernetes 1.38", 404, "application/json",
			`{"kind":"Status","apiVersion":"v1","status":"Failure","message":"404 page not found","reason":"NotFound","code":404}`,
			watcherr.NotFound, `list pods in all namespaces: the server could not find the requested resource`},
		{"an unknown code", 599, "text/plain", "?", watcherr.Unavailable,
			`list pods in all namespaces: the server answered 599: "?"`},
		{"a long text", 500, "text/plain", long, watcherr.Unavailable,
			`list pods in all namespaces: the server answered 500 Internal Server Error: "` +
				long[:160] + `…"`},
		{"a Status that does not end", 403, "application/json", `{"kind":"Status","message":"no`,
			watcherr.Forbidden,
			`list pods in all namespaces: the server answered 403 Forbidden: "{\"kind\":\"Status\",\"message\":\"no"`},
		{"JSON that is no Status", 404, "application/json", `{"error":"no such cluster"}`,
			watcherr.NotFound,
			`list pods in all namespaces: the server answered 404 Not Found: "{\"error\":\"no such cluster\"}"`},
		{"a login page", 200, "text/html; charset=utf-8", "<title>Sign in</title>", watcherr.Malformed,
			`list pods in all namespaces: the answer is text/html; charset=utf-8 and not an API object: "Sign in"`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			client := serve(t, func(w http.ResponseWriter, r *http.Request) {
				w.Header()["Content-Type"] = nil // no sniffing
				if tc.contentType != "" {
					w.Header().Set("Content-Type", tc.contentType)
				}
				w.WriteHeader(tc.code)
				io.WriteString(w, tc.body)
			})

			err := watchError(t, listError(t.Context(), New(client, podKind, Options{})))
			if err.Type != tc.kind || err.Message != tc.want || err.Code != tc.code {
				t.Errorf("the error is %s, %d, %s; want %s, %s",
					err.Type, err.Code, err.Message, tc.kind, tc.want)
			}
		})
	}
}

func TestList_limitsWhatItReadsOfAnErrorResponse(t *testing.T) {
	for _, code := range []int{http.StatusOK, http.StatusBadGateway} {
		client := serve(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "text/html")
			w.WriteHeader(code)
			for r.Context().Err() == nil {
				if _, err := io.WriteString(w, strings.Repeat("x", 1<<10)); err != nil {
					return
				}
			}
		})

		err := watchError(t, listError(t.Context(), New(client, podKind, Options{})))
		if len(err.Message) > 400 {
			t.Errorf("%d: the message has %d bytes", code, len(err.Message))
		}
	}
}

func TestSource_reportsNetworkErrorsAsUnavailableWithTheirCause(t *testing.T) {
	// The server starts first, or it could take the port that is freed below.
	secure := serve(t, nil).Config().Host // speaks plain HTTP

	// Closing a listener leaves an address that refuses connections.
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := listener.Addr().String()
	listener.Close()

	for _, tc := range []struct {
		name  string
		host  string
		cause func(error) bool
		want  string
	}{
		{"refused", "http://" + address, neterr.IsRefused,
			"the connection to the server " + address + " was refused"},
		{"TLS", strings.Replace(secure, "http:", "https:", 1), func(err error) bool { return err != nil },
			"server gave HTTP response to HTTPS client"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			client := connect(t, &rest.Config{Host: tc.host}, kube.Options{})
			err := watchError(t, listError(t.Context(), New(client, podKind, Options{})))
			if err.Type != watcherr.Unavailable || !tc.cause(err.Err) || err.Code != 0 {
				t.Errorf("the error is %s, code %d, cause %v; want unavailable", err.Type, err.Code, err.Err)
			}
			if !strings.HasPrefix(err.Message, "list pods in all namespaces: ") ||
				!strings.HasSuffix(err.Message, tc.want) {
				t.Errorf("the message is %q; want the request, then %q", err.Message, tc.want)
			}
		})
	}
}

func TestSource_followsARedirectOnlyOnTheSameHost(t *testing.T) {
	asked := false
	login := serve(t, func(w http.ResponseWriter, r *http.Request) { asked = true })
	client := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/api/v1/namespaces/near/pods":
			http.Redirect(w, r, "/moved", http.StatusTemporaryRedirect)
		case "/moved":
			w.Header().Set("Content-Type", wire.ContentTypeJSON)
			w.Write(encode(t, wire.ContentTypeJSON, &corev1.PodList{}))
		case "/api/v1/namespaces/loop/pods":
			http.Redirect(w, r, r.URL.Path, http.StatusFound)
		default:
			http.Redirect(w, r, login.Config().Host+"/login?state=secret", http.StatusFound)
		}
	})

	if err := listError(t.Context(), New(client, podKind, Options{Namespace: "near"})); err != io.EOF {
		t.Errorf("a redirect on the host: %v; want a list", err)
	}

	for namespace, want := range map[string]string{
		"loop": `list pods in namespace "loop": the server answered 302 Found: a redirect that is not followed, to /api/v1/namespaces/loop/pods`,
		"far": `list pods in namespace "far": the server answered 302 Found: a redirect that is not followed, to ` +
			login.Config().Host + "/login",
	} {
		err := watchError(t, listError(t.Context(), New(client, podKind, Options{Namespace: namespace})))
		if err.Type != watcherr.Unavailable || err.Message != want {
			t.Errorf("the error is %s, %q; want unavailable, %q", err.Type, err.Message, want)
		}
	}

	if asked {
		t.Error("credentials would have gone to another host")
	}
}

func TestRequests_endWithoutAResponseInTime(t *testing.T) {
	silent := func(r *http.Request) (*http.Response, error) {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	slowRefusal := func(r *http.Request) (*http.Response, error) {
		a := answer(http.StatusBadGateway, "text/html", "")
		a.Body = silentBody{r}
		return a, nil
	}
	slowPage := func(r *http.Request) (*http.Response, error) {
		a := answer(http.StatusOK, "text/html", "")
		a.Body = silentBody{r}
		return a, nil
	}

	for name, behaviour := range map[string]transport{
		"no headers":          silent,
		"no end of a refusal": slowRefusal,
		"no end of a page":    slowPage,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for timeout, o := range map[time.Duration]kube.Options{
					2 * time.Minute: {},
					3 * time.Second: {ResponseTimeout: 3 * time.Second},
				} {
					client := connect(t, &rest.Config{Host: "server.test", Transport: behaviour}, o)
					start := time.Now()
					err := watchError(t, listError(t.Context(), New(client, nodeKind, Options{})))
					if waited := time.Since(start); waited != timeout || err.Type != watcherr.Unavailable {
						t.Errorf("after %s: %s; want unavailable after %s", waited, err.Type, timeout)
					}
					if want := fmt.Sprintf("list nodes: no answer within %s", timeout); err.Message != want {
						t.Errorf("the message is %q; want %q", err.Message, want)
					}
				}
			})
		})
	}
}

func TestList_namesAProxyThatRefuses(t *testing.T) {
	proxy, _ := url.Parse("http://127.0.0.1:1")
	client := connect(t, &rest.Config{
		Host:  "http://server.test",
		Proxy: http.ProxyURL(proxy),
	}, kube.Options{})

	_, err := New(client, podKind, Options{}).List(t.Context(), protocol.ListOptions{})
	if e := watchError(t, err); !strings.Contains(e.Message,
		"no connection to the proxy: dial tcp 127.0.0.1:1: ") {
		t.Errorf("the error is %q; want the proxy named", e.Message)
	}
}
