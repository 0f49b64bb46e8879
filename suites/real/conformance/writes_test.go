package conformance

import (
	"testing"

	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/testing/writetest"
	"github.com/gocampus/hark/suites/real/cluster"
)

func TestOwnWrites_areReadAtOnceOnARealServer(t *testing.T) {
	c := cluster.Start(t, cluster.Options{})
	for name, contentType := range map[string]string{
		"json": runtime.ContentTypeJSON, "protobuf": runtime.ContentTypeProtobuf,
	} {
		t.Run(name, func(t *testing.T) {
			writetest.Run(t, c.Config(), writetest.Options{
				ContentType: contentType, Namespace: name, Eviction: true,
			})
		})
	}
}
