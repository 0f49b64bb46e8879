// Command expire deletes ConfigMaps at the time in their annotation "example.com/expires",
// such as 2026-01-02T15:04:05Z.
//
//	hark run configmaps -A --on add,update -- expire
//
// Its answer in the file HARK_RESULT asks for another run at that time.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// annotation has a prefix, because other programs may give a plain "expires" another meaning.
const annotation = "example.com/expires"

// permanent is the exit code that parks the object.
const permanent = 100

func main() {
	kubeconfig := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(clientcmd.NewDefaultClientConfigLoadingRules(), nil)
	if err := run(context.Background(), os.Stdin, os.Getenv("HARK_RESULT"), kubeconfig.ClientConfig); err != nil {
		fmt.Fprintln(os.Stderr, err)
		if _, wrong := errors.AsType[*time.ParseError](err); wrong {
			os.Exit(permanent) // a retry cannot succeed
		}
		os.Exit(1)
	}
}

// run handles one request.
func run(ctx context.Context, in io.Reader, resultFile string, loadConfig func() (*rest.Config, error)) error {
	var request struct{ Object *corev1.ConfigMap }
	if err := json.NewDecoder(in).Decode(&request); err != nil {
		return err
	}
	isConfigMap := request.Object != nil && request.Object.Kind == "ConfigMap"
	if !isConfigMap || request.Object.Annotations[annotation] == "" {
		return nil
	}
	expires, err := time.Parse(time.RFC3339, request.Object.Annotations[annotation])
	if err != nil {
		return err
	}
	if left := time.Until(expires); left > 0 {
		answer := fmt.Appendf(nil, `{"requeueAfter":%q}`, left.Round(time.Millisecond)+time.Millisecond)
		return os.WriteFile(resultFile, answer, 0o600)
	}
	config, err := loadConfig()
	if err != nil {
		return err
	}
	return remove(ctx, config, request.Object)
}

// remove deletes this version of the object. If somebody has just changed it, perhaps to a later time, the deletion fails
// with a conflict, and the next run gets the new version.
func remove(ctx context.Context, config *rest.Config, object *corev1.ConfigMap) error {
	clients, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	err = clients.CoreV1().ConfigMaps(object.Namespace).Delete(ctx, object.Name, metav1.DeleteOptions{
		Preconditions: &metav1.Preconditions{UID: &object.UID, ResourceVersion: &object.ResourceVersion},
	})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err == nil {
		fmt.Fprintln(os.Stderr, "deleted")
	}
	return err
}
