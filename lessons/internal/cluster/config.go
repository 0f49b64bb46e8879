// Package cluster finds the cluster of a lesson.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/kube"
)

// Config loads the kubeconfig. Its error says in Chinese what to do. It logs a warning if the
// namespace does not exist, because the lesson would wait silently.
func Config(ctx context.Context, namespace string) (*rest.Config, error) {
	cfg, _, err := kube.LoadConfig(kube.ConfigOptions{})
	if _, missing := errors.AsType[*kube.NoConfigError](err); missing {
		return nil, errors.New("找不到集群的配置。请在仓库根目录运行 go run ./cmd/hark demo，再按它打印的路径设置 KUBECONFIG")
	} else if err != nil {
		return nil, fmt.Errorf("无法读取 kubeconfig：%w", err)
	}
	client, err := coreclient.NewForConfig(cfg)
	if err != nil {
		return nil, fmt.Errorf("kubeconfig 无效：%w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if _, err := client.Namespaces().Get(ctx, namespace, metav1.GetOptions{}); apierrors.IsNotFound(err) {
		log.Printf("namespace %s 不存在，会一直等待它出现。创建它：kubectl create namespace %[1]s", namespace)
	}
	return cfg, nil
}
