package harkctrl_test

import (
	"context"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/gocampus/hark/harktest"
)

func TestReads_showOwnWritesUnderALateWatch(t *testing.T) {
	for _, writer := range []string{"manager's client", "manager's configuration"} {
		t.Run(writer, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.readsOwnWrites = true
				w.server.Inject(harktest.Fault{Verb: "watch", EventDelay: 3 * time.Second})
				w.createConfigMap("a")
				mgr := w.newManager(ctrl.Options{})
				secrets := kubernetes.NewForConfigOrDie(mgr.GetConfig()).CoreV1().Secrets("default")

				// The reconciler tops the Secrets up to five, every second. If it did not
				// see its own writes, it would create more before their events arrive.
				w.build(mgr, setup{}, func(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
					var list corev1.SecretList
					err := mgr.GetClient().List(ctx, &list)
					for i := len(list.Items); i < 5 && err == nil; i++ {
						secret := &corev1.Secret{
							Namespace: "default", GenerateName: "s-",
						}
						if writer == "manager's client" {
							err = mgr.GetClient().Create(ctx, secret)
						} else {
							_, err = secrets.Create(ctx, secret, metav1.CreateOptions{})
						}
					}
					return ctrl.Result{RequeueAfter: time.Second}, err
				})

				w.start(mgr)
				w.pass(20 * time.Second)
				if created := w.requests("create", "secrets"); created != 5 {
					t.Errorf("%d Secrets instead of 5", created)
				}
			})
		})
	}
}
