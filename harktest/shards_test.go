package harktest_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
)

// halves returns selectors that divide all objects into two shards by a field.
func halves(field string) [2]string {
	return [2]string{
		fmt.Sprintf("shardRange(object.metadata.%s, '0x0000000000000000', '0x8000000000000000')", field),
		fmt.Sprintf("shardRange(object.metadata.%s, '0x8000000000000000', '0x10000000000000000')", field),
	}
}

func TestShardSelector_dividesListsAndWatches(t *testing.T) {
	s := harktest.StartWith(t, harktest.Options{ShardSelectors: true})
	for _, namespace := range []string{"red", "green", "blue"} {
		create(t, s, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}})
		for i := range 10 {
			create(t, s, configMap(namespace, fmt.Sprintf("m%d", i), nil))
		}
	}
	for encoding, contentType := range encodings {
		maps := clientset(t, s, contentType).CoreV1().ConfigMaps("")
		for _, field := range []string{"uid", "namespace"} {
			var both []string
			for _, selector := range halves(field) {
				list, err := maps.List(ctx, metav1.ListOptions{ShardSelector: selector})
				if err != nil {
					t.Fatal(err)
				}
				if list.ShardInfo == nil || list.ShardInfo.Selector != selector {
					t.Errorf("%s, %s: the list says %v", encoding, field, list.ShardInfo)
				}
				var listed, watched []string
				for _, m := range list.Items {
					listed = append(listed, m.Namespace+"/"+m.Name)
				}
				if len(listed) == 0 || len(listed) == 30 {
					t.Errorf("%s, %s: a shard has %d objects", encoding, field, len(listed))
				}
				w, err := maps.Watch(ctx, metav1.ListOptions{ShardSelector: selector}) // begins with all existing objects
				if err != nil {
					t.Fatal(err)
				}
				for range listed {
					m := (<-w.ResultChan()).Object.(metav1.Object)
					watched = append(watched, m.GetNamespace()+"/"+m.GetName())
				}
				w.Stop()
				slices.Sort(watched)
				slices.Sort(listed)
				if !slices.Equal(listed, watched) {
					t.Errorf("%s, %s: listed %v, watched %v", encoding, field, listed, watched)
				}
				both = append(both, listed...)
			}
			slices.Sort(both)
			if len(slices.Compact(both)) != 30 {
				t.Errorf("%s, %s: the shards have %d objects together", encoding, field, len(both))
			}
		}
	}
}

func TestShardSelector_isIgnoredByDefault(t *testing.T) {
	s := harktest.Start(t)
	create(t, s, configMap("default", "a", nil))
	list, err := clientset(t, s, encodings["json"]).CoreV1().ConfigMaps("").List(ctx, metav1.ListOptions{ShardSelector: "nonsense"})
	if err != nil || len(list.Items) != 1 || list.ShardInfo != nil {
		t.Errorf("got %+v, %v", list, err)
	}
}

func TestShardSelector_rejectsInvalidSelectors(t *testing.T) {
	s := harktest.StartWith(t, harktest.Options{ShardSelectors: true})
	maps := clientset(t, s, encodings["json"]).CoreV1().ConfigMaps("")
	const zero, half, end = "'0x0000000000000000'", "'0x8000000000000000'", "'0x10000000000000000'"
	for selector, want := range map[string]string{
		" ":                       "empty shard selector is not allowed; omit the parameter for unfiltered lists",
		"shardRange(":             "CEL parse error",
		"hash(object)":            `unsupported function "hash"; only shardRange() and || are allowed`,
		"shardRange(object, '0')": "shardRange() requires exactly 3 arguments, got 2",
		"shardRange(object.metadata.name, " + zero + ", " + end + ")":            `unsupported field path "object.metadata.name"; supported: object.metadata.uid, object.metadata.namespace`,
		"shardRange(object.metadata.uid, '0x0', " + end + ")":                    `hexStart must be a 0x-prefixed 16-digit hex value, got "0x0" (did you mean "0x0000000000000000"?)`,
		"shardRange(object.metadata.uid, " + zero + ", 5)":                       "hexEnd must be a string literal, got int64",
		"shardRange(object.metadata.uid, " + zero + ", '5')":                     `hexEnd must have '0x' prefix, got "5"`,
		"shardRange(object.metadata.uid, " + zero + ", '0xF')":                   `hexEnd: invalid hex character "F" in "0xF"`,
		"shardRange(object.metadata.uid, " + half + ", " + half + ")":            "shard range start 0x8000000000000000 must be less than end 0x8000000000000000",
		strings.Join([]string{halves("uid")[0], halves("namespace")[0]}, " || "): `all shard ranges must use the same field, got "object.metadata.uid" and "object.metadata.namespace"`,
	} {
		_, listErr := maps.List(ctx, metav1.ListOptions{ShardSelector: selector})
		_, watchErr := maps.Watch(ctx, metav1.ListOptions{ShardSelector: selector})
		for _, err := range []error{listErr, watchErr} {
			if err == nil || !strings.Contains(err.Error(), "invalid shard selector: "+want) {
				t.Errorf("%s: got %v, want %s", selector, err, want)
			}
		}
	}
}
