package dash_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/dash"
)

// A Dashboard is an http.Handler. It serves a page at "/", and the same data as JSON.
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
	settings := &corev1.ConfigMap{Namespace: "default", Name: "settings"}
	if err := server.Create(ctx, settings); err != nil {
		panic(err)
	}

	board := dash.New(dash.Options{})
	web := httptest.NewServer(board)
	defer web.Close()
	reconciled := make(chan struct{})
	manager := hark.NewManager(client, hark.ManagerOptions{Observers: []observe.Observer{board}})
	controller := hark.New(manager, hark.Options[corev1.ConfigMap]{
		Name: "example",
		Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
			close(reconciled) // the example has one key
			return hark.Result{}, nil
		},
	})
	go controller.Run(ctx)
	<-reconciled

	response, err := web.Client().Get(web.URL + "/api/state")
	if err != nil {
		panic(err)
	}
	defer response.Body.Close()
	var state struct{ Controllers []struct{ Name string } }
	if err := json.NewDecoder(response.Body).Decode(&state); err != nil {
		panic(err)
	}
	fmt.Printf("%+v\n", state.Controllers)
	// Output:
	// [{Name:example}]
}

// A Dashboard has no authentication, so serve it only on localhost.
func ExampleNew() {
	client, err := kube.Connect(kube.Options{})
	if err != nil {
		log.Fatal(err)
	}

	board := dash.New(dash.Options{})
	manager := hark.NewManager(client, hark.ManagerOptions{Observers: []observe.Observer{board}})
	go func() { log.Fatal(http.ListenAndServe("127.0.0.1:8088", board)) }()

	// Add the controllers with hark.New, and then run them.
	log.Print(manager.Run(context.Background()))
}
