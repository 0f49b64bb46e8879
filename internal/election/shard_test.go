package election

import (
	"fmt"
	"slices"
	"testing"

	"github.com/gocampus/hark/watch"
)

func newShards(t *testing.T, n int, byNamespace bool) *Elector {
	t.Helper()
	r := &Elector{options: Options{Shards: n, ByNamespace: byNamespace}}
	for i := range n {
		r.shards = append(r.shards, &shard{name: fmt.Sprint(i)})
	}
	return r
}

// Processes of different versions must agree on the shard of a key.
func TestShardOf_staysTheSame(t *testing.T) {
	for _, c := range []struct {
		key         watch.Key
		byNamespace bool
		want        string
	}{
		{watch.Key{Namespace: "default", Name: "web"}, false, "67"},
		{watch.Key{Namespace: "default", Name: "api"}, false, "30"},
		{watch.Key{Name: "default"}, false, "82"},
		{watch.Key{Namespace: "default", Name: "web"}, true, "40"},
		{watch.Key{Namespace: "default", Name: "api"}, true, "40"},
		{watch.Key{Name: "default"}, true, "40"}, // the Namespace itself
	} {
		if got := newShards(t, 100, c.byNamespace).ShardOf(c.key); fmt.Sprint(got) != c.want {
			t.Errorf("%s, by namespace %t: got %d, want %s", c.key, c.byNamespace, got, c.want)
		}
	}
}

func TestShardOf_spreadsNumberedNames(t *testing.T) {
	for _, byNamespace := range []bool{false, true} {
		for _, n := range []int{2, 8, 10} {
			r := newShards(t, n, byNamespace)
			sizes := make([]int, n)
			for i := range 1000 {
				k := watch.Key{Namespace: "default", Name: fmt.Sprintf("web-%d", i)}
				if byNamespace {
					k = watch.Key{Namespace: fmt.Sprintf("tenant-%03d", i), Name: "web"}
				}
				sizes[r.ShardOf(k)]++
			}

			if even := 1000 / n; slices.Min(sizes) < even*2/3 || slices.Max(sizes) > even*3/2 {
				t.Errorf("by namespace %t: %v", byNamespace, sizes)
			}
		}
	}
}
