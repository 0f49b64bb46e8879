// Command expire deletes ConfigMaps at the time in their annotation
// "example.com/expires", such as 2026-01-02T15:04:05Z.
//
//	hark run configmaps -A --on add,update -- expire
//
// "hark run" turns a program into a controller: it starts the program whenever a
// ConfigMap is added or updated, and passes the object as JSON on standard input.
// If the ConfigMap has not expired yet, the program asks to be started again
// later, by writing to the file $HARK_RESULT. See docs/cli/scripts.md.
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

// annotation is the key of the annotation with the time. It has a prefix, because
// other programs may give a plain "expires" another meaning.
const annotation = "example.com/expires"

// exitPermanent is the exit code that tells "hark run" not to retry until the
// object changes. The number is part of that command's protocol.
const exitPermanent = 100

func main() {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	kubeconfig := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, nil)

	err := run(context.Background(), os.Stdin, os.Getenv("HARK_RESULT"), kubeconfig.ClientConfig)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		if _, isMalformed := errors.AsType[*time.ParseError](err); isMalformed {
			os.Exit(exitPermanent) // a retry would read the same annotation
		}
		os.Exit(1)
	}
}

// run handles the request that it reads from in: it deletes the ConfigMap if it
// has expired, and otherwise asks for the next run in resultFile. It calls
// loadConfig only for a deletion, because the other cases need no client.
func run(
	ctx context.Context, in io.Reader, resultFile string, loadConfig func() (*rest.Config, error),
) error {
	var request struct{ Object *corev1.ConfigMap }
	if err := json.NewDecoder(in).Decode(&request); err != nil {
		return err
	}

	// An object of another kind decodes into a ConfigMap too. Ignore it, because
	// remove can delete only ConfigMaps.
	if request.Object == nil || request.Object.Kind != "ConfigMap" {
		return nil
	}
	expiresText := request.Object.Annotations[annotation]
	if expiresText == "" {
		return nil // it never expires
	}

	expires, err := time.Parse(time.RFC3339, expiresText)
	if err != nil {
		return err
	}
	if left := time.Until(expires); left > 0 {
		// The extra millisecond keeps rounding from making the run too early.
		delay := left.Round(time.Millisecond) + time.Millisecond
		return os.WriteFile(resultFile, fmt.Appendf(nil, `{"requeueAfter":%q}`, delay), 0o600)
	}

	config, err := loadConfig()
	if err != nil {
		return err
	}
	return remove(ctx, config, request.Object)
}

// remove deletes this version of the object. If somebody has just changed it,
// perhaps to a later time, the deletion fails with a conflict, and the next run
// gets the new version.
func remove(ctx context.Context, config *rest.Config, object *corev1.ConfigMap) error {
	clients, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}

	sameVersion := &metav1.Preconditions{UID: &object.UID, ResourceVersion: &object.ResourceVersion}
	configMaps := clients.CoreV1().ConfigMaps(object.Namespace)
	err = configMaps.Delete(ctx, object.Name, metav1.DeleteOptions{Preconditions: sameVersion})
	if apierrors.IsNotFound(err) {
		return nil // somebody else has deleted it
	}
	if err != nil {
		return err
	}

	fmt.Fprintln(os.Stderr, "deleted")
	return nil
}
