package rows

import (
	"cmp"
	"strings"
)

// sideTitles names the sides for the reader of docs/perf.md, which explains "tuned".
var sideTitles = map[string]string{
	stock:           "client-go",
	stripped:        "client-go without managedFields",
	slimmed:         "client-go with a transform to six fields",
	tunedStock:      "client-go with an index and a transform to six fields",
	"floor":         "a program that only reads the stream",
	manager:         "controller-runtime",
	indexedManager:  "controller-runtime with a field index",
	tunedManager:    "tuned controller-runtime",
	managerWithHark: "`harkcache`",
	hark:            "Hark",
	withView:        "a Hark view of six fields",
	withReplicaView: "a Hark view of what a ReplicaSet controller reads",
}

// tunedSuffixes ends the names of the rows that have these sides as the tuned peer. All others end in "-tuned".
var tunedSuffixes = map[string]string{stripped: "-stripped", slimmed: "-transform"}

// allRows returns the rows of the group. Each is followed by the row of its tuned peer, if it has one.
func (g Group) allRows() (all []row) {
	for _, w := range g.rows {
		all = append(all, w)
		if w.tuned != "" {
			name := w.name + cmp.Or(tunedSuffixes[w.tuned], "-tuned")
			all = append(all, row{name: name, work: w.work, measure: w.measure, peer: w.tuned, ours: w.ours})
		}
	}
	return all
}

// title says what the row measures and whom it compares, so that it can be read without its neighbors.
func (w row) title(sides []string) string {
	peer, ours := w.sidesAmong(sides)
	peerTitle := sideTitles[strings.TrimSuffix(peer, siblings)]
	if w.limit > 0 {
		peerTitle = "a limit"
	}
	return w.work + "<br>*" + cmp.Or(w.compares, peerTitle+" vs. "+sideTitles[strings.TrimSuffix(ours, siblings)]) + "*"
}

// Titles returns the title of each row at the scale Full, by the row's name.
func Titles() map[string]string {
	titles := map[string]string{}
	for _, g := range Groups(Full) {
		for _, w := range g.allRows() {
			titles[w.name] = w.title(g.sides)
		}
	}
	return titles
}
