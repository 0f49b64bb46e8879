package printer

import (
	"cmp"

	"github.com/gocampus/hark/cmd/hark/internal/text"
)

// kindColumn is the column of a text line that shows the object's kind. It is
// padded to the longest kind, so that the keys after it are aligned:
//
//	[15:04:05] Deleted  Pod        default/web-1
//	[15:04:05] Deleted  Deployment default/web
type kindColumn struct {
	shown  bool            // Options.ShowKind
	labels map[Kind]string // the text for each of Options.Kinds
	width  int             // of the longest label, in terminal cells
}

// newKindColumn returns the column for o.Kinds. Two kinds of the same name,
// such as the Event of two groups, are shown with their group.
func newKindColumn(o Options) kindColumn {
	c := kindColumn{shown: o.ShowKind, labels: make(map[Kind]string, len(o.Kinds))}
	countByName := make(map[string]int, len(o.Kinds))
	for _, kind := range o.Kinds {
		countByName[kind.Kind]++
	}

	for _, kind := range o.Kinds {
		label := kind.Kind
		if countByName[label] > 1 && kind.Group != "" {
			label += "." + kind.Group
		}
		c.labels[kind] = label
		c.width = max(c.width, text.Width(label))
	}
	return c
}

// appendTo appends the label of a kind and a space to dst, or nothing if the
// column is not shown. A kind that is not among Options.Kinds is labelled with
// its name, and may be wider than the column.
func (c kindColumn) appendTo(dst []byte, kind Kind) []byte {
	if !c.shown {
		return dst
	}
	label := cmp.Or(c.labels[kind], kind.Kind)
	dst = append(dst, text.Pad(text.Printable(label), c.width)...)
	return append(dst, ' ')
}
