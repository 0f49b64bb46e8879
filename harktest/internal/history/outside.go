package history

// outsideID is the name under which the state outside of the cluster, the
// result of harktest.Scenario.Outside, is compared like an object.
const outsideID = "outside"

// outsideKeys recognizes the random keys in that state, such as the IDs that a
// fake cloud assigns. The names of a list's items count as keys.
//
// Suppose that one run without a fault has the keys "db-main" and "app-4f1c", and
// another has "db-main" and "app-9e07". Then "app-*" is random, and the key
// "app-77aa" of a later run is compared in that canonical form. A key "db-copy"
// stays as it is, since no run had a key of its own of the form "db-*".
type outsideKeys struct {
	words vocabulary // those that occur in the keys of every run without a fault
	// isRandom holds the canonical keys under which each of these runs has a key
	// that no other one has.
	isRandom map[string]bool
}

// keySet holds the keys of one run.
type keySet map[string]bool

// outsideKeysOf learns from runs without a fault which keys are random.
func outsideKeysOf(runs []*Run, names vocabulary) outsideKeys {
	var keysOfRuns []keySet
	for _, run := range runs {
		keysOfRuns = append(keysOfRuns, collectKeys(run, names))
	}

	words := commonWords(keysOfRuns)
	return outsideKeys{words: words, isRandom: randomKeys(keysOfRuns, words)}
}

// collectKeys returns the keys in the outside state of a run, at any depth and
// at the end of any step. names is the vocabulary of the names of objects,
// which a key may contain.
func collectKeys(run *Run, names vocabulary) keySet {
	keys := keySet{}
	v := newView(run, names, outsideKeys{})
	for _, end := range run.Checkpoints {
		// Only the walk is needed, not its result.
		v.flatten(end.Outside, func(key string) string {
			keys[key] = true
			return key
		})
	}
	return keys
}

// commonWords returns the words that occur in the keys of every run.
func commonWords(keysOfRuns []keySet) vocabulary {
	var common vocabulary
	for i, keys := range keysOfRuns {
		remaining := vocabulary{}
		for key := range keys {
			for _, w := range word.FindAllString(key, -1) {
				if i == 0 || common[w] {
					remaining[w] = true
				}
			}
		}
		common = remaining
	}
	return common
}

// randomKeys returns the canonical keys, such as "app-*", for which every run
// has a matching key that no other run has.
func randomKeys(keysOfRuns []keySet, words vocabulary) map[string]bool {
	runsWithKey := map[string]int{}
	for _, keys := range keysOfRuns {
		for key := range keys {
			runsWithKey[key]++
		}
	}

	var random map[string]bool
	for i, keys := range keysOfRuns {
		remaining := map[string]bool{}
		for key := range keys {
			name := words.canonical(key)
			isRandomSoFar := i == 0 || random[name]
			if isRandomSoFar && runsWithKey[key] == 1 {
				remaining[name] = true
			}
		}
		random = remaining
	}
	return random
}

// canonical replaces the random words of a key by "*", if the result is one of
// the forms in isRandom. It returns any other key unchanged, even if that key has
// unknown words, so that a report can name it.
func (k outsideKeys) canonical(key string) string {
	if name := k.words.canonical(key); k.isRandom[name] {
		return name
	}
	return key
}
