package when

import (
	"slices"
	"strings"
	"testing"
)

// pod returns a decoded pod.
func pod(phase string, restarts int64) map[string]any {
	return map[string]any{
		"kind": "Pod",
		"metadata": map[string]any{
			"name":   "web",
			"labels": map[string]any{"app": "web", "tier.example.com/x": "1"},
		},
		"spec": map[string]any{
			"containers": []any{map[string]any{"name": "main", "image": "nginx:1.27"}},
		},
		"status": map[string]any{"phase": phase, "restarts": restarts, "load": 0.5},
	}
}

func TestMatch_seesTheObjectAndItsOldState(t *testing.T) {
	for text, want := range map[string]bool{
		`object.status.phase == "Running"`:                              true,
		`object.status.phase != old.status.phase`:                       true,
		`old.status.phase == "Running"`:                                 false,
		`object.status.restarts > old.status.restarts`:                  true,
		`object.status.load < 1`:                                        true,
		`object.spec.containers.all(c, c.image.endsWith(":1.27"))`:      true,
		`object.spec.containers.exists(c, c.image.endsWith(":latest"))`: false,
		`has(object.metadata.annotations)`:                              false,
		`"tier.example.com/x" in object.metadata.labels`:                true,
		`object.metadata.?annotations["a"].orValue("none") == "none"`:   true,
		`object != null && old != null`:                                 true,
		`object.metadata.name.split("e") == ["w", "b"]`:                 true,
		`object`:                 false,
		`object.metadata.labels`: false,
		`object.nothing == 1`:    false,
		`[1,2,3].map(i, [1,2,3].map(j, i*j)).size() == 3 && object.kind == "Pod"`: true,
	} {
		e, err := Compile(text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}

		got, err := e.Match(pod("Running", 2), pod("Pending", 1))
		if got != want {
			t.Errorf("%s = %t, %v; want %t", text, got, err, want)
		}
		wantErr := text == `object` || text == `object.metadata.labels` || text == `object.nothing == 1`
		if (err != nil) != wantErr {
			t.Errorf("%s: error %v; want one: %t", text, err, wantErr)
		}
	}
}

func TestMatch_seesAMissingStateAsNull(t *testing.T) {
	e, err := Compile(`object == null ? old.kind == "Pod" : old == null`)
	if err != nil {
		t.Fatal(err)
	}

	for _, tc := range []struct {
		object, old map[string]any
		want        bool
	}{{nil, pod("x", 1), true}, {pod("x", 1), nil, true}, {pod("x", 1), pod("x", 1), false}} {
		if got, err := e.Match(tc.object, tc.old); got != tc.want || err != nil {
			t.Errorf("%v, %v: %t, %v; want %t", tc.object, tc.old, got, err, tc.want)
		}
	}
}

func TestCompile_showsThePositionOfAnError(t *testing.T) {
	for text, want := range map[string]string{
		`object.status.phase = "Running"`: "1:21",
		`new.status.phase == "Running"`:   "undeclared reference to 'new'",
		`"Running"`:                       "want bool",
		``:                                "Syntax error",
		`object.x.`:                       "Syntax error",
	} {
		if _, err := Compile(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", text, err, want)
		}
	}
}

func TestMatch_stopsExpensiveExpressions(t *testing.T) {
	// Ten nested loops over ten elements take ten billion steps.
	long := "[0,1,2,3,4,5,6,7,8,9]"
	text := "true"
	for _, name := range []string{"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"} {
		text = long + ".all(" + name + ", " + text + ")"
	}
	e, err := Compile(text)
	if err != nil {
		t.Fatal(err)
	}

	if _, err := e.Match(pod("x", 1), nil); err == nil || !strings.Contains(err.Error(), "time limit") {
		t.Errorf("ten billion steps: %v; want the time limit", err)
	}
}

func TestMatch_refusesTheProductOfTwoLargeSizes(t *testing.T) {
	sized := func(n int) map[string]any {
		return map[string]any{"list": slices.Repeat([]any{"a"}, n), "text": strings.Repeat("a", n)}
	}

	for _, text := range []string{
		"sets.equivalent(object.list, old.list)",
		"object.list.distinct().size() == 1",
		"object.text.matches(old.text)",
		"object.text.indexOf(old.text) == 0",
		"object.text.replace('a', old.text) != ''",
		"object.list.join(old.text) != ''",
	} {
		e, err := Compile(text)
		if err != nil {
			t.Fatal(err)
		}

		if matched, err := e.Match(sized(3), sized(3)); !matched {
			t.Errorf("%s for small values: false, %v", text, err)
		}
		if _, err := e.Match(sized(10_001), sized(10_001)); err == nil ||
			!strings.Contains(err.Error(), "too large") {
			t.Errorf("%s for large values: %v", text, err)
		}
	}
}

func FuzzCompileAndMatchNeverPanic(f *testing.F) {
	for _, text := range []string{
		`object.a == 1`, `old == null`, `object.?a.b[0] < 3.0`, `"x".split("")`, `object`, `[`,
	} {
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		if len(text) > 1000 {
			return
		}
		if e, err := Compile(text); err == nil {
			_, _ = e.Match(pod("Running", 1), nil)
		}
	})
}

func TestExpr_keepsValuesOfSecretsOutOfErrors(t *testing.T) {
	secret := map[string]any{
		"apiVersion": "v1",
		"kind":       "Secret",
		"data":       map[string]any{"p": "aHVudGVy", "n": "1"},
	}
	for text, want := range map[string]string{
		`timestamp(object.data.p) > timestamp("2020-01-01T00:00:00Z")`: "a value does not fit; the values of a Secret are not shown",
		`int(string(base64.decode(object.data.p))) > 1`:                "a value does not fit; the values of a Secret are not shown",
		`object.data.p.matches("(" + object.data.p)`:                   "a value does not fit; the values of a Secret are not shown",
		`object.data[object.data.p] == "x"`:                            "no such key",
		`object.spec.x == 1`:                                           "no such key",
		`object.data.p > 1`:                                            "no such overload",
	} {
		e, err := Compile(text)
		if err != nil {
			t.Fatal(err)
		}

		for _, states := range [][2]map[string]any{{secret, nil}, {secret, secret}} {
			if _, err := e.Match(states[0], states[1]); err == nil || err.Error() != want {
				t.Errorf("%s: %v; want %s", text, err, want)
			}
		}
	}
}

func TestUsesOld_findsOnlyTheVariable(t *testing.T) {
	for source, want := range map[string]bool{
		`old == null`: true, `has(old.spec)`: true, `[1].exists(n, old.?n.orValue(0) == n)`: true,
		`object.old`: false, `object.threshold > 1`: false, `object.tier == "gold" // old`: false,
	} {
		if e, err := Compile(source); err != nil || e.UsesOld() != want {
			t.Errorf("%s: error %v; want UsesOld %t", source, err, want)
		}
	}
}

func TestMatch_limitsTheValuesThatItBuilds(t *testing.T) {
	repeated := func(first, step string, times int) string {
		return "[" + first + "]" + strings.Repeat(".map(v, "+step+")", times)
	}
	object := map[string]any{"text": strings.Repeat("a", 2<<20), "list": slices.Repeat([]any{"a"}, 10_000)}
	thousand := strings.Repeat("b", 1000)

	for text, isRefused := range map[string]bool{
		repeated("object.text", "v + v", 3) + ".size() > 0":            false,
		"object.list.map(v, v + v).join(',').size() > 0":               false,
		"object.text.replace('a', '" + thousand + "', 1) != ''":        false,
		"'%s'.format([object]) != '' && [object.list].flatten() != []": false,

		repeated("object.text", "v + v", 7) + ".size() > 0":            true,
		repeated("bytes(object.text)", "v + v", 7) + ".size() > 0":     true,
		repeated("object.list", "v + v", 12) + ".size() > 0":           true,
		"object.list.map(v, object.text + v).size() > 0":               true,
		"object.text.replace('a', '" + thousand + "') != ''":           true,
		"(object.text + object.text + object.text).split('')[0] != ''": true,
		"lists.range(100).map(v, object.text).join() != ''":            true,
		"'%s'.format([lists.range(100).map(v, object.text)]) != ''":    true,
		"lists.range(100).map(v, [object.text]).flatten().size() > 0":  true,
	} {
		e, err := Compile(text)
		if err != nil {
			t.Fatal(err)
		}
		matched, err := e.Match(object, nil)
		if matched == isRefused || (isRefused && !strings.Contains(err.Error(), "64 MiB")) {
			t.Errorf("%.80s: %t, %v; want a refusal: %t", text, matched, err, isRefused)
		}
	}
}
