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

// minReplicasLabel is the key of the label that holds the minimum number of
// replicas. The informers select by it, so Deployments without it are ignored.
//
// 这是标签的 key，标签的值是最少的副本数。informer 按它筛选，没有它的 Deployment 不受影响。
const minReplicasLabel = "min-replicas"

// errInvalidLabel marks an error that lasts until somebody corrects the label, so
// the controllers do not retry it.
//
// errInvalidLabel 表示必须修改标签才能解决的错误，所以控制器不会重试。
var errInvalidLabel = errors.New("无效的标签 " + minReplicasLabel)

// replicas returns the current number of replicas of a Deployment, and the
// minimum that its label asks for. It is a pure function. If the label is not a
// valid number of replicas, the error wraps errInvalidLabel.
//
// replicas 是纯函数，返回当前的副本数和标签要求的最小副本数。
// 标签不是合法的副本数时，返回的错误包装了 errInvalidLabel。
func replicas(d *appsv1.Deployment) (current, minimum int32, err error) {
	current = 1 // the API's default / API 的默认值
	if d.Spec.Replicas != nil {
		current = *d.Spec.Replicas
	}

	// An unsigned number of 31 bits fits into an int32.
	// 31 位的无符号数不会超出 int32。
	n, err := strconv.ParseUint(d.Labels[minReplicasLabel], 10, 31)
	if err != nil {
		return current, 0, fmt.Errorf("%w: %w", errInvalidLabel, err)
	}
	return current, int32(n), nil
}

// scaleUp raises the replicas of a Deployment to the minimum in its label, and
// prints a line if it has done so. It never scales down, and does not modify d.
// Both versions of the controller call it.
//
// scaleUp 把副本数提高到标签要求的最小值，扩容后打印一行。它从不缩容，也不修改 d。
// 两个版本的控制器都调用它。
func scaleUp(
	ctx context.Context,
	api appsclient.DeploymentsGetter,
	d *appsv1.Deployment,
	printLine func(line string),
) error {
	current, minimum, err := replicas(d)
	if err != nil {
		return err
	}

	// This check makes the controller idempotent. A key is reconciled many times,
	// for example after our own update and at each resync, and those reconciles
	// must not write again.
	//
	// 这个判断保证了幂等。同一个 key 会调谐很多次，比如自己更新之后和每次 resync 时，
	// 这些调谐不应再次写入。
	if current >= minimum {
		return nil
	}

	// The update contains the version that was read. If the object has changed
	// since, the server answers 409 Conflict, and the key is retried. So a stale
	// cache never overwrites somebody else's change.
	//
	// 请求带着读到的版本：如果对象已经变了，服务器返回 409，这个 key 会重试。
	// 所以旧缓存不会覆盖别人的修改。
	scale := &autoscalingv1.Scale{
		Namespace:       d.Namespace,
		Name:            d.Name,
		ResourceVersion: d.ResourceVersion,
		Spec:            autoscalingv1.ScaleSpec{Replicas: minimum},
	}
	_, err = api.Deployments(d.Namespace).UpdateScale(ctx, d.Name, scale, metav1.UpdateOptions{})
	if err != nil {
		return err
	}

	printLine(fmt.Sprintf("%s/%s 副本 %d → %d", d.Namespace, d.Name, current, minimum))
	return nil
}

// formatRetry returns the line for a failed key that will be retried.
// formatRetry 生成失败后将要重试时打印的那一行。
func formatRetry(key string, err error) string {
	return fmt.Sprintf("%s 失败，退避后重试: %v", key, err)
}

// formatParked returns the line for a failed key that is parked, which means that
// it is not retried. The next change or resync queues it again.
//
// formatParked 生成 key 被搁置时打印的那一行。搁置的 key 不再重试，下次变化或 resync 时才入队。
func formatParked(key string, err error) string {
	return fmt.Sprintf("%s 搁置，等待变化或 resync: %v", key, err)
}
