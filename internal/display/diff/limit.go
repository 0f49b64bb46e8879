package diff

// This file limits the size of a diff. Each change repeats the path above it,
// whereas the object contains each name of that path only once. So without a
// limit, a list of 2,500 empty objects below a name of 500 bytes would take 8 KB
// in the object, and more than a megabyte in the diff.

const (
	// maxPath is the length in bytes beyond which a path is not extended.
	maxPath = 512
	// maxCoarsePath replaces maxPath in a coarse diff. It is just long enough to
	// tell one annotation from another.
	maxCoarsePath = len("metadata.annotations")

	// changeOverhead is what a change takes in JSON besides its path and values.
	changeOverhead = len(`{"path":"","new":},`)
)

// budgetFor returns the number of bytes that the changes between two objects may
// take, apart from their values. It grows with the objects, because any fixed
// number would be too small for a large CRD or too generous for a small object.
func budgetFor(older, newer map[string]any) int {
	const minBudget = 32 << 10
	return minBudget + 4*(sizeOf(older)+sizeOf(newer))
}

// sizeOf estimates the length of a value in JSON.
func sizeOf(value any) int {
	const punctuation = len(`"",`)

	size := punctuation
	switch value := value.(type) {
	case string:
		size += len(value)
	case []any:
		for _, element := range value {
			size += sizeOf(element)
		}
	case map[string]any:
		for name, field := range value {
			size += len(name) + punctuation + sizeOf(field)
		}
	}
	return size
}
