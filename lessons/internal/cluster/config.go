// Package cluster connects a lesson to the cluster in the reader's kubeconfig.
//
// 本包让课程连接到读者 kubeconfig 里的集群。
package cluster

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/url"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/kube"
)

// answerTimeout is how long Config waits for the cluster to answer. It is generous
// because a credential plugin may have to run first.
//
// answerTimeout 是等待集群响应的时间。可能要先运行凭据插件，所以留得比较宽。
const answerTimeout = 10 * time.Second

// demoHint tells a reader without a cluster to run the command "hark demo", which
// starts a test API server, and to set KUBECONFIG to the path that it prints.
//
// demoHint 告诉没有集群的读者怎样用 hark demo 启动一个测试用的 API server。
const demoHint = "在仓库根目录运行 go run ./cmd/hark demo，再按它打印的路径设置 KUBECONFIG"

// Config loads the kubeconfig. It fails if the cluster does not answer, and
// says in Chinese what to do. It logs a warning if the namespace does not
// exist. Without these checks, the lesson would wait silently.
//
// Config 读取 kubeconfig。连不上集群时返回错误，namespace 不存在时打印警告，免得程序一声不响地等待。
func Config(ctx context.Context, namespace string) (*rest.Config, error) {
	cfg, _, err := kube.LoadConfig(kube.ConfigOptions{})
	if _, missing := errors.AsType[*kube.NoConfigError](err); missing {
		return nil, errors.New("找不到集群的配置。请" + demoHint)
	}
	if err != nil {
		return nil, fmt.Errorf("无法读取 kubeconfig：%w", err)
	}

	client, err := coreclient.NewForConfig(cfg)
	if err != nil {
		return nil, fmt.Errorf("kubeconfig 无效：%w", err)
	}

	// One request serves both checks. A url.Error means that no response arrived.
	// Errors of the server other than NotFound are ignored, because a lesson needs
	// no permission to read namespaces.
	//
	// 一个请求完成两项检查。url.Error 表示没有收到响应。服务器返回的错误除 NotFound 外都忽略，
	// 因为课程不需要读取 namespace 的权限。
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	_, err = client.Namespaces().Get(ctx, namespace, metav1.GetOptions{})
	if _, unanswered := errors.AsType[*url.Error](err); unanswered {
		return nil, fmt.Errorf("连不上集群 %s：%w\n请启动集群，或%s", cfg.Host, err, demoHint)
	}
	if apierrors.IsNotFound(err) {
		log.Printf("namespace %s 不存在，会一直等待它出现。创建它：kubectl create namespace %[1]s", namespace)
	}
	return cfg, nil
}
