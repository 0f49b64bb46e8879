package apply

import (
	"slices"
	"strings"

	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// findContradictions returns the fewest fields of the spec without which the server
// accepts a sum, or none if no removal helps. causes are the fields that the server has
// called invalid, and dryRun asks it about the values of sum.without.
//
// The causes only suggest where to look first. The search removes all suspects near
// them, and widens that area until the server accepts the rest. It then spares as many
// suspects as it can, and looks inside each remaining one in the same way. So a sidecar
// that mounts a dropped volume loses only that mount.
func findContradictions(
	sum *sum, specName string, causes []pattern, dryRun func(map[string]any) error,
) ([]fieldpath.Path, error) {
	s := &search{sum: sum, causes: causes, dryRun: dryRun, verdicts: map[digest]verdict{}}
	found := s.findIn(pathOf(specName), nil)

	// If the sum is valid as it is, it differs from the server's, and proves nothing.
	if len(found) == 0 || s.judge(nil).isAccepted || s.err != nil {
		return nil, s.err
	}
	return found, nil
}

// A search is the state of findContradictions.
type search struct {
	sum    *sum
	causes []pattern
	dryRun func(map[string]any) error

	// verdicts holds the results of the dry runs, since many removals have the same effect.
	verdicts map[digest]verdict

	// err is the first failure to get a verdict. No further request follows it.
	err error
}

// A verdict is the server's answer to a dry run.
type verdict struct {
	isAccepted bool
	causes     []pattern
}

// judge returns the verdict on the sum without some fields.
func (s *search) judge(removed []fieldpath.Path) verdict {
	if s.err != nil {
		return verdict{}
	}
	values, err := s.sum.without(removed)
	if err != nil {
		s.err = err
		return verdict{}
	}
	id := digestOf(values)
	if known, ok := s.verdicts[id]; ok {
		return known
	}

	err = s.dryRun(values)
	if !isRefusal(err) {
		s.err = err
	}
	s.verdicts[id] = verdict{isAccepted: err == nil, causes: causesOf(err)}
	return s.verdicts[id]
}

// findIn returns the fewest fields inside of a value that must go in addition to some
// others, or none if that does not help.
func (s *search) findIn(path fieldpath.Path, others []fieldpath.Path) []fieldpath.Path {
	removable := s.sum.removableIn(path)
	for _, areaOf := range areas {
		suspects := slices.DeleteFunc(slices.Clone(removable), func(field fieldpath.Path) bool {
			name := patternOf(field)
			return !slices.ContainsFunc(s.causes, func(cause pattern) bool {
				area := areaOf(cause)
				return area.contains(name) || name.contains(area)
			})
		})
		if suspects = s.sufficient(suspects, others); len(suspects) > 0 {
			return s.narrow(s.fewest(suspects, others), others)
		}
	}
	return nil
}

// areas return the places around a cause in which to look, from the smallest to the largest.
var areas = []func(cause pattern) pattern{
	func(cause pattern) pattern { return cause },

	// The error for two handlers of a probe may name either.
	func(cause pattern) pattern { return cause[:max(0, strings.LastIndex(string(cause), "."))] },

	// hostNetwork makes a port invalid. This area, such as spec.template, still leaves out
	// the immutable fields of the spec.
	func(cause pattern) pattern {
		names := strings.Split(string(cause), ".")
		return pattern(strings.Join(names[:min(2, len(names))], "."))
	},

	func(pattern) pattern { return everything },
}

// sufficient returns suspects without which the sum is accepted, or none. It spares
// those that the server misses, because they are required or immutable.
func (s *search) sufficient(suspects, others []fieldpath.Path) []fieldpath.Path {
	for len(suspects) > 0 {
		v := s.judge(slices.Concat(others, suspects))
		if v.isAccepted {
			return suspects
		}

		count := len(suspects)
		suspects = slices.DeleteFunc(suspects, func(field fieldpath.Path) bool {
			return slices.ContainsFunc(v.causes, func(cause pattern) bool {
				return patternOf(field).contains(cause) && !slices.Contains(s.causes, cause)
			})
		})
		if len(suspects) == count {
			break
		}
	}
	return nil
}

// fewest returns the suspects that cannot be spared, given that removing all is
// sufficient. It bisects, so the number of dry runs hardly grows with the innocent ones.
func (s *search) fewest(suspects, others []fieldpath.Path) []fieldpath.Path {
	if len(suspects) == 1 {
		return suspects
	}

	first, second := suspects[:len(suspects)/2], suspects[len(suspects)/2:]
	for _, half := range [][]fieldpath.Path{first, second} {
		if s.judge(slices.Concat(others, half)).isAccepted {
			return s.fewest(half, others)
		}
	}
	second = s.fewest(second, slices.Concat(others, first))
	first = s.fewest(first, slices.Concat(others, second))
	return slices.Concat(first, second)
}

// narrow replaces each of some fields by a part of it, where removing that is enough.
func (s *search) narrow(fields, others []fieldpath.Path) (narrowed []fieldpath.Path) {
	for i, field := range fields {
		rest := slices.Concat(others, narrowed, fields[i+1:])
		parts := s.findIn(field, rest)

		// If nothing would be left of the field, its own name is the clearer one.
		if len(parts) == 0 || s.hasSameEffect(slices.Concat(rest, parts), append(rest, field)) {
			parts = []fieldpath.Path{field}
		}
		narrowed = append(narrowed, parts...)
	}
	return narrowed
}

// hasSameEffect reports whether two removals leave the same object.
func (s *search) hasSameEffect(a, b []fieldpath.Path) bool {
	withoutA, errA := s.sum.without(a)
	withoutB, errB := s.sum.without(b)
	return errA == nil && errB == nil && digestOf(withoutA) == digestOf(withoutB)
}
