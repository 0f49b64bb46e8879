package dropin_test

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

// managedFieldsOf says for each cached object whether it has managedFields.
func managedFieldsOf(w *contract.World) map[string]bool {
	has := map[string]bool{}
	for _, o := range w.Store.List() {
		has[o.(metav1.Object).GetName()] = o.(metav1.Object).GetManagedFields() != nil
	}
	return has
}

func TestInformer_dropsManagedFieldsIfItsClientWould(t *testing.T) {
	contract.OnBoth(t, contract.Servers, func(w *contract.World) {
		isDecodedByClient := !w.IsHark || w.HasWrapperType
		if isDecodedByClient && !canDropManagedFields {
			w.Skip("this version of client-go has no DropManagedFields")
		}
		trackManagedFields(w)
		whole := w.Config
		w.Connect(dropping(w.T, whole))
		w.Build("", nil)

		createManaged(w, whole, "listed")
		w.Start()
		createManaged(w, w.Server.Config(), "watched")
		rig.Settle(time.Second)
		w.Server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Minute})
		createManaged(w, whole, "written")
		contract.Expect(w, w.ByChoice("map[listed:false watched:false]", "map[listed:false watched:false written:false]"),
			managedFieldsOf(w))
	})
}

func TestInformer_leavesAResponseWithoutManagedFieldsToTheWatch(t *testing.T) {
	contract.RunInBubble(t, "Hark", func(t *testing.T) {
		w := contract.NewWorld(t, contract.WithOwnWrites[0], contract.Hark)
		trackManagedFields(w)
		w.Start()
		w.Server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Minute})

		createManaged(w, w.Config, "whole")
		client := kubernetes.NewForConfigOrDie(dropping(t, w.Config)).CoreV1().ConfigMaps("default")
		must.Get(client.Create(w.Context(), contract.Object("dropped=1"), metav1.CreateOptions{FieldManager: "test"}))
		contract.Expect(t, "map[whole:true]", managedFieldsOf(w))

		rig.Settle(time.Minute)
		contract.Expect(t, "map[dropped:true whole:true]", managedFieldsOf(w))
	})
}
