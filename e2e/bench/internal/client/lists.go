package client

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/harktest"
)

// ListShape is a namespace with Total pods, of which a list by label returns Selected.
type ListShape struct{ Selected, Total int }

// The shapes that a job with Lists measures.
var (
	FewOfMany      = ListShape{5, 3000}
	WholeNamespace = ListShape{500, 500}
	listShapes     = []ListShape{FewOfMany, WholeNamespace}
)

// String names the namespace, and the CPU time of one list in a Result.
func (s ListShape) String() string { return fmt.Sprintf("%d-of-%d", s.Selected, s.Total) }

// LoadLists stores the pods for a job with Lists.
func LoadLists(server *harktest.Server) error {
	var failures []error
	for _, shape := range listShapes {
		n := 0
		for pod := range input.Must(input.Set{Kind: input.Pods, Count: shape.Total, Alike: true}.Objects()) {
			pod.SetNamespace(shape.String())
			pod.SetName(fmt.Sprint("pod-", n))
			pod.SetUID("")
			pod.SetLabels(labels.Merge(pod.GetLabels(), labels.Set{"app": fmt.Sprint("app-", n/shape.Selected)}))
			failures = append(failures, server.Preload(pod))
			n++
		}
	}
	return errors.Join(failures...)
}

// measureLists measures how a manager lists the pods of one application in each shape.
func (j *Job) measureLists(config *rest.Config) (Result, error) {
	ctx, manager := context.Background(), j.newManager(config)
	ofApp := j.selectorOfApps(manager)
	go func() { panic(manager.Start(ctx)) }() // it ends with the process
	manager.GetCache().WaitForCacheSync(ctx)
	result := Result{}
	for _, shape := range listShapes {
		list := func() error {
			var pods corev1.PodList
			err := manager.GetClient().List(ctx, &pods, client.InNamespace(shape.String()), ofApp("app-0"))
			if err == nil && len(pods.Items) != shape.Selected {
				return fmt.Errorf("client: the list of %s has %d pods", shape, len(pods.Items))
			}
			return err
		}
		err := list() // the first one may start the informer, or make an index
		if err != nil {
			return nil, err
		}
		result[shape.String()], err = measureRead(list, j.ReadFor)
		if err != nil {
			return nil, err
		}
	}
	return result, nil
}
