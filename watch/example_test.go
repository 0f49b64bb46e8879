package watch_test

import (
	"fmt"

	"github.com/gocampus/hark/watch"
)

// A key has the same text as in client-go.
func ExampleParseKey() {
	k, err := watch.ParseKey("default/settings")
	if err != nil {
		panic(err)
	}
	fmt.Println(k.Namespace, k.Name)
	// Output:
	// default settings
}
