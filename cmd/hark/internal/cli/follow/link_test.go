package follow

import (
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

var pods = kube.Kind{
	GVR:        schema.GroupVersionResource{Version: "v1", Resource: "pods"},
	GVK:        schema.GroupVersionKind{Version: "v1", Kind: "Pod"},
	Namespaced: true,
}

// messages returns the messages for a sequence of states.
func messages(l *connectionReporter, lang text.Lang, states ...watch.Status) []string {
	l.lang = lang
	var lines []string
	for _, state := range states {
		lines = append(lines, l.nextNotice(state)...)
	}
}

func TestTheMessageOfTheServerIsShown(t *testing.T) {
	unavailable := &watch.Error{Type: watch.ErrorUnavailable, Code: 503, Message: "the server is currently unable to handle the request"}
	if got := reasonOf(unavailable, text.English); got.message != unavailable.Message || got.unreachable {
		t.Errorf("%+v; want the server's words", got)
	}
}
