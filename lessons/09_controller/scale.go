package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	appsclient "k8s.io/client-go/kubernetes/typed/apps/v1"
)

// minReplicas is the label with the minimum number of replicas. Deployments
// without it are ignored.
const minReplicas = "min-replicas"

// errLabel is wrapped by errors that need a change of the label.
var errLabel = errors.New("无效的标签 " + minReplicas)

// replicas returns the current and the wanted number of replicas of a Deployment.
// It is a pure function.
func replicas(d *appsv1.Deployment) (have, want int32, err error) {
	have = 1 // the API's default
	if d.Spec.Replicas != nil {
		have = *d.Spec.Replicas
	}
	n, err := strconv.ParseUint(d.Labels[minReplicas], 10, 31)
	if err != nil {
		return have, 0, fmt.Errorf("%w: %w", errLabel, err)
	}
	return have, int32(n), nil
}

// scale sets the wanted number of replicas and prints a line about it. It does not
// change d.
//
// The update contains the version that was read. If the object has changed since,
// the server answers 409 Conflict, and the next try reads the newer version. So an
// old cache never overwrites somebody else's change.
func scale(ctx context.Context, api appsclient.DeploymentsGetter, d *appsv1.Deployment, print func(line string)) error {
	have, want, err := replicas(d)
	if err != nil || have >= want {
		return err
	}
	_, err = api.Deployments(d.Namespace).UpdateScale(ctx, d.Name, &autoscalingv1.Scale{
		ObjectMeta: metav1.ObjectMeta{Namespace: d.Namespace, Name: d.Name, ResourceVersion: d.ResourceVersion},
		Spec:       autoscalingv1.ScaleSpec{Replicas: want},
	}, metav1.UpdateOptions{})
	if err == nil {
		print(fmt.Sprintf("%s/%s 副本 %d → %d", d.Namespace, d.Name, have, want))
	}
	return err
}

// formatFailure formats the line for a failed run.
func formatFailure(key string, err error, again bool) string {
	if again {
		return fmt.Sprintf("%s 失败，退避后重试: %v", key, err)
	}
	return fmt.Sprintf("%s 搁置，等待变化: %v", key, err)
}
