package dropin_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

// startWithManyObjects starts an informer with enough objects for an index of labels. A
// quarter of them has each of the values 0 to 3.
func startWithManyObjects(w *contract.World) {
	for n := range 100 {
		rig.Must(w, w.Server.Put(contract.Object(fmt.Sprint("o", n, "=", n%4))))
	}
	w.Start()
}

func withValue(v string) labels.Selector { return labels.SelectorFromSet(labels.Set{"v": v}) }

// orTwo also matches the value 2, which the methods of its embedded selector do not reveal.
type orTwo struct{ labels.Selector }

func (s orTwo) Matches(l labels.Labels) bool {
	set, _ := l.(labels.Set)
	return set["v"] == "2" || s.Selector.Matches(l)
}

func TestLister_appliesASelectorOfTheProgramsOwnType(t *testing.T) {
	contract.OnBoth(t, contract.Plain[:1], func(w *contract.World) {
		startWithManyObjects(w)
		for _, c := range []struct {
			selector labels.Selector
			want     string
		}{
			{withValue("1"), "25 25"},
			{orTwo{withValue("1")}, "50 50"},
			{&orTwo{withValue("1")}, "50 50"},
			{orTwo{labels.Nothing()}, "25 25"},
			{orTwo{labels.Everything()}, "100 100"},
		} {
			contract.Expect(w, c.want, len(must.Get(w.Lister.List(c.selector))),
				len(must.Get(w.Lister.ConfigMaps("default").List(c.selector))))
		}
	})
}

// Unit tests fill an indexer by hand, and then change the object that they still hold.
func TestLister_findsAnAddedObjectByItsPresentLabels(t *testing.T) {
	contract.OnBoth(t, contract.Plain[:1], func(w *contract.World) {
		startWithManyObjects(w)
		added := contract.Object("added=old")
		rig.Must(w, w.Store.Add(added))
		contract.Expect(w, "[added=old]", contract.ShowAll(w.Lister.List(withValue("old"))))

		heaptest.Collect() // which must not make the informer forget that it has such an object
		added.Labels["v"] = "new"
		contract.Expect(w, "[] [added=new]",
			contract.ShowAll(w.Lister.List(withValue("old"))), contract.ShowAll(w.Lister.List(withValue("new"))))
	})
}

// A program may put the result of a write into the store, where the watch soon replaces it.
func TestLister_usesTheIndexAgainOnceAnAddedObjectIsReplaced(t *testing.T) {
	const objects = 2000

	// The server has stopped when the list is measured, so nothing else allocates.
	var list func()
	synctest.Test(t, func(t *testing.T) {
		w := contract.NewWorld(t, contract.Plain[0], contract.HarkByWrap)
		w.Build("", nil)
		for n := range objects {
			rig.Must(w, w.Server.Put(contract.Object(fmt.Sprint("o", n, "=", n))))
		}
		w.Start()

		rig.Must(w, w.Store.Update(contract.Object("o1=written")))
		w.Put("o1=watched")
		synctest.Wait()
		list = func() { must.Get(w.Lister.List(withValue("none"))) }
	})

	heaptest.Collect()
	list() // this builds the index
	if got := heaptest.Allocated(list); got >= 8*objects {
		t.Errorf("an empty list allocates %d bytes, which is a pointer for each object", got)
	}
}
