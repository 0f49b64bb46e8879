package apply

import "hash/maphash"

// A digest stands for a tree of JSON values. Its seed is random, so nobody can choose
// two trees with the same digest.
type digest uint64

var seed = maphash.MakeSeed()

// digestOf returns the digest of a tree.
func digestOf(value any) digest {
	switch value := value.(type) {
	case map[string]any:
		var sum digest // which does not depend on the order
		for name, field := range value {
			sum += combine(digest(maphash.Comparable(seed, name)), digestOf(field))
		}
		return combine('{', sum)
	case []any:
		chain := digest('[')
		for _, item := range value {
			chain = combine(chain, digestOf(item))
		}
		return chain
	case string:
		return combine('"', digest(maphash.Comparable(seed, value)))
	case int64:
		return combine('0', digest(value))
	default:
		return digest(maphash.Comparable(seed, value))
	}
}

func combine(a, b digest) digest { return digest(maphash.Comparable(seed, [2]digest{a, b})) }
