package dropin_test

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

// dropping returns a config whose requests are those of client-go 0.38 with
// DropManagedFields. harktest ignores the parameter, as an older server does.
func dropping(config *rest.Config) *rest.Config {
	config = rest.CopyConfig(config)
	config.ContentType = "application/json"
	config.AcceptContentTypes = "application/json; drop=metadata.managedFields"
	return config
}

// newTrackingWorld returns a World on Hark whose server records managedFields.
func newTrackingWorld(t *testing.T, b contract.Backend) *contract.World {
	w := contract.NewWorld(t, b, contract.Hark)
	w.Server = harktest.StartWith(t, harktest.Options{InMemory: true, NoStreamingLists: b.IsOld, TrackManagedFields: true})
	reconnect(w, w.Server.Config())
	return w
}

func createManaged(w *contract.World, config *rest.Config, name string) {
	created := must.Get(kubernetes.NewForConfigOrDie(config).CoreV1().ConfigMaps("default").
		Create(w.Context(), contract.Object(name+"=1"), metav1.CreateOptions{FieldManager: "test"}))
	rig.WantEqual(w.T, len(created.ManagedFields), 1)
}

// managedFieldsOf says for each cached object whether it has managedFields.
func managedFieldsOf(w *contract.World) map[string]bool {
	has := map[string]bool{}
	for _, o := range w.Store.List() {
		has[o.(metav1.Object).GetName()] = o.(metav1.Object).GetManagedFields() != nil
	}
	return has
}

func TestInformer_dropsManagedFieldsIfItsClientWould(t *testing.T) {
	for _, b := range contract.WithOwnWrites {
		contract.RunInBubble(t, b.Title, func(t *testing.T) {
			w := newTrackingWorld(t, b)
			whole := w.Config
			w.Connect(dropping(whole))
			w.Build("", nil)

			createManaged(w, whole, "listed")
			w.Start()
			createManaged(w, w.Server.Config(), "watched")
			rig.Settle(time.Second)
			w.Server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Minute})
			createManaged(w, whole, "written")
			contract.Expect(t, "map[listed:false watched:false written:false]", managedFieldsOf(w))
		})
	}
}

func TestInformer_leavesAResponseWithoutManagedFieldsToTheWatch(t *testing.T) {
	contract.RunInBubble(t, "Hark", func(t *testing.T) {
		w := newTrackingWorld(t, contract.WithOwnWrites[0])
		w.Start()
		w.Server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Minute})

		createManaged(w, w.Config, "whole")
		createManaged(w, dropping(w.Config), "dropped")
		contract.Expect(t, "map[whole:true]", managedFieldsOf(w))

		rig.Settle(time.Minute)
		contract.Expect(t, "map[dropped:true whole:true]", managedFieldsOf(w))
	})
}
