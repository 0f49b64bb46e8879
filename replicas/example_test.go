package replicas_test

import (
	"context"
	"fmt"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/replicas"
)

// A process works only while it holds the Lease.
func Example() {
	server, err := harktest.New(harktest.Options{}) // for a real cluster, see kube.LoadConfig
	if err != nil {
		panic(err)
	}
	defer server.Close()
	client, err := kube.New(server.Config(), kube.Options{})
	if err != nil {
		panic(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	elector, err := replicas.New(client, replicas.Options{Namespace: "default", Name: "example", Identity: "pod-1"})
	if err != nil {
		panic(err)
	}
	err = elector.Lead(ctx, func(ctx context.Context, _ int) {
		fmt.Println("leading")
		stop() // ends the example
		<-ctx.Done()
		fmt.Println("handing over")
	})
	if err != nil {
		panic(err)
	}
	// Output:
	// leading
	// handing over
}
