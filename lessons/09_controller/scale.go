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
//
// 这个标签指定最少的副本数。没有它的 Deployment 不受影响。
const minReplicas = "min-replicas"

// errLabel is wrapped by errors that need a change of the label.
// errLabel 表示必须修改标签才能解决的错误。
var errLabel = errors.New("无效的标签 " + minReplicas)

// replicas returns the current and the wanted number of replicas of a Deployment.
// It is a pure function.
//
// replicas 是纯函数，返回当前的和期望的副本数。
func replicas(d *appsv1.Deployment) (have, want int32, err error) {
	have = 1 // the API's default / API 的默认值
	if d.Spec.Replicas != nil {
		have = *d.Spec.Replicas
	}

	// An unsigned number of 31 bits fits into an int32.
	// 31 位的无符号数不会超出 int32。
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
//
// scale 设置副本数并打印一行，不修改 d。请求带着读到的版本：如果对象已经变了，服务器返回 409，
// 重试时会读到新版本。所以旧缓存不会覆盖别人的修改。
func scale(
	ctx context.Context,
	api appsclient.DeploymentsGetter,
	d *appsv1.Deployment,
	print func(line string),
) error {
	have, want, err := replicas(d)
	if err != nil || have >= want {
		return err
	}

	_, err = api.Deployments(d.Namespace).UpdateScale(ctx, d.Name, &autoscalingv1.Scale{
		ObjectMeta: metav1.ObjectMeta{
			Namespace:       d.Namespace,
			Name:            d.Name,
			ResourceVersion: d.ResourceVersion,
		},
		Spec: autoscalingv1.ScaleSpec{Replicas: want},
	}, metav1.UpdateOptions{})
	if err != nil {
		return err
	}

	print(fmt.Sprintf("%s/%s 副本 %d → %d", d.Namespace, d.Name, have, want))
	return nil
}

// formatRetry returns the line for a failed key that will be retried.
// formatRetry 生成失败后将要重试时打印的那一行。
func formatRetry(key string, err error) string {
	return fmt.Sprintf("%s 失败，退避后重试: %v", key, err)
}

// formatParked returns the line for a failed key that waits for a change or a
// resync.
//
// formatParked 生成 key 被搁置时打印的那一行。
func formatParked(key string, err error) string {
	return fmt.Sprintf("%s 搁置，等待变化或 resync: %v", key, err)
}
