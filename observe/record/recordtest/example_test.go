package recordtest_test

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/observe/record"
	"github.com/gocampus/hark/observe/record/recordtest"
)

// A real test would use record.Load and a file of "hark record".
const file = `{"schema":"hark.record/v1","record":"header","streams":[{"version":"v1","kind":"Node","resource":"nodes"}]}
{"schema":"hark.record/v1","record":"event","stream":0,"type":"ADDED","cause":"initial","name":"a","object":{"metadata":{"name":"a","resourceVersion":"1"}}}
{"schema":"hark.record/v1","record":"event","stream":0,"type":"ADDED","cause":"watch","name":"b","object":{"metadata":{"name":"b","resourceVersion":"2"}}}
`

func Example() {
	recording, err := record.ReadAll(record.NewReader(strings.NewReader(file)), record.LoadOptions{})
	if err != nil {
		panic(err)
	}
	server, err := harktest.New(harktest.Options{})
	if err != nil {
		panic(err)
	}
	defer server.Close()

	stage := recordtest.NewStage(server, recording)
	initial, err := stage.Load()
	if err != nil {
		panic(err)
	}
	// Start the controller here, with server.Config().
	err = stage.Apply(recording.Events)
	if err != nil {
		panic(err)
	}
	nodes, err := harktest.List[*corev1.Node](server, "")
	if err != nil {
		panic(err)
	}
	fmt.Println("nodes:", initial, "then", len(nodes))
	// Output: nodes: 1 then 2
}
