package history

// outsideID is the name of the state outside of the cluster.
const outsideID = "outside"

// outsideKeys tells which keys in the state outside of the cluster are random.
// The names of a list's items count as keys.
type outsideKeys struct {
	words vocabulary // those that occur in the keys of every run without a fault
	// isRandom has the canonical keys, such as "app-*", for which each of these
	// runs has a key that no other one has.
	isRandom map[string]bool
}

// outsideKeysOf learns from runs without a fault which keys are random.
func outsideKeysOf(runs []*Run, names vocabulary) outsideKeys {
	// Count in how many runs each key and each word occurs.
	runsWithKey, runsWithWord := map[string]int{}, map[string]int{}
	var keysOfRuns []map[string]bool
	for _, r := range runs {
		keys, words := map[string]bool{}, vocabulary{}
		v := newView(r, names, outsideKeys{})
		for _, end := range r.Checkpoints {
			v.flatten(end.Outside, func(key string) (string, bool) {
				keys[key] = true
				return key, false
			})
		}

		for key := range keys {
			runsWithKey[key]++
			for _, w := range word.FindAllString(key, -1) {
				words[w] = true
			}
		}
		for w := range words {
			runsWithWord[w]++
		}
		keysOfRuns = append(keysOfRuns, keys)
	}

	k := outsideKeys{words: vocabulary{}}
	for w, count := range runsWithWord {
		k.words[w] = count == len(runs)
	}

	// Keep the canonical keys under which every run has a key of its own.
	for _, keys := range keysOfRuns {
		own := map[string]bool{}
		for key := range keys {
			name := k.words.canonical(key)
			isRandomSoFar := k.isRandom == nil || k.isRandom[name]
			if runsWithKey[key] == 1 && isRandomSoFar {
				own[name] = true
			}
		}
		k.isRandom = own
	}
	return k
}

// canonical replaces the random words of a key by "*". A key that is unlike the
// random ones keeps its words, even new ones.
func (k outsideKeys) canonical(key string) (name string, isRandom bool) {
	name = k.words.canonical(key)
	if name != key && k.isRandom[name] {
		return name, true
	}
	return key, false
}
