package history

import (
	"cmp"
	"slices"

	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/harktest/internal/service"
	"github.com/gocampus/hark/internal/key"
)

// state is the state of a run at a checkpoint, by the canonical names of the objects.
type state map[string]*group

// group has the objects with one canonical name, and the history of all that
// have had it.
type group struct {
	resource string
	objects  []*object.Version
	changes  []*Change
	example  string // the real name of one of them, or of one that is gone
	// matters is set if the group is to be compared. It is not set if only the
	// setup and the simulated cluster have written these objects, because their
	// state then follows from that of others.
	matters bool
	// isOfUser is set if the user has created one of them.
	isOfUser bool

	created, deleted int // by the controller
	lastCreation     int // the step in which the newest of them was created

	// fields has the sorted values of each path in all objects. It is nil until
	// fieldsOf has set it.
	fields map[string][]string
}

// groupOf returns the group of a canonical name, and adds it if it is missing.
func (s state) groupOf(id, resource string) *group {
	if s[id] == nil {
		s[id] = &group{resource: resource}
	}
	return s[id]
}

// count returns the number of objects of a resource.
func (s state) count(resource string) (n int) {
	for _, g := range s {
		if g.resource == resource {
			n += len(g.objects)
		}
	}
	return n
}

// add records a change of one of the group's objects.
func (g *group) add(c *Change) {
	g.example = c.Key.Name
	g.changes = append(g.changes, c)

	// What the cluster writes follows from other objects. Claims still matter,
	// because they hold data.
	isSetup := c.Author == service.User && c.Step == 0
	follows := c.Author == service.Cluster && c.Resource != "persistentvolumeclaims"
	isRemovalOfUsers := g.isOfUser && c.IsDeletion()
	if !isSetup && !follows || isRemovalOfUsers {
		g.matters = true
	}

	if c.Old == nil {
		g.lastCreation = c.Step
		g.isOfUser = g.isOfUser || c.Author == service.User
	}

	switch {
	case c.Author != service.Controller:
	case c.Old == nil:
		g.created++
	case c.IsDeletion():
		g.deleted++
	}
}

// view is a run with canonical names.
type view struct {
	*Run
	words vocabulary
	keys  outsideKeys
	clean func(string) string
	// verbatim is a view with the same names of objects, whose values keep their
	// times and random parts. Its own field verbatim is nil.
	verbatim *view
	// states caches the results of stateAt.
	states map[int]state
	// flattened caches the results of fieldsOfObject, because most objects are in
	// several states.
	flattened map[*object.Version]map[string][]string
}

func newView(r *Run, words vocabulary, keys outsideKeys) *view {
	with := func(clean func(string) string) *view {
		return &view{
			Run:       r,
			words:     words,
			keys:      keys,
			clean:     clean,
			states:    map[int]state{},
			flattened: map[*object.Version]map[string][]string{},
		}
	}
	v := with(words.textCleaner(r))
	v.verbatim = with(func(text string) string { return text })
	return v
}

// stateAt returns the state at the checkpoint of a step.
func (v *view) stateAt(step int) state {
	if s := v.states[step]; s != nil {
		return s
	}

	type name struct {
		resource string
		key      key.Key
	}

	// Replay the changes up to the checkpoint, to find the newest version of each
	// object.
	s := state{}
	groups := map[name]*group{}
	newest := map[name]*object.Version{}
	end := v.Checkpoints[step]
	for i := range v.Changes[:end.Changes] {
		c := &v.Changes[i]
		n := name{c.Resource, c.Key}
		if groups[n] == nil {
			groups[n] = s.groupOf(v.words.idOf(c), c.Resource)
		}
		groups[n].add(c)
		newest[n] = c.New
	}

	for n, version := range newest {
		if version != nil {
			groups[n].objects = append(groups[n].objects, version)
		}
	}

	if end.Outside != nil {
		s[outsideID] = &group{matters: true, fields: v.flatten(end.Outside, v.keys.canonical)}
	}
	v.states[step] = s
	return s
}

// groupAt returns the group of a canonical name at a checkpoint. It may be empty.
func (v *view) groupAt(step int, id string) *group { return cmp.Or(v.stateAt(step)[id], &group{}) }

// valuesAt returns the values of a field at a checkpoint, or nil.
func (v *view) valuesAt(step int, id, path string) []string {
	return v.fieldsOf(v.groupAt(step, id))[path]
}

// hasHad reports whether a field has had some values before a checkpoint. nil
// stands for an object without the field.
func (v *view) hasHad(step int, id, path string, values []string) bool {
	for earlier := range step {
		if len(v.groupAt(earlier, id).objects) > 0 &&
			slices.Equal(v.valuesAt(earlier, id, path), values) {
			return true
		}
	}

	// The values of a single object can also be followed between the checkpoints.
	g := v.groupAt(step, id)
	return len(g.objects) == 1 && slices.ContainsFunc(g.changes, func(c *Change) bool {
		isOfTheObject := c.New != nil && c.Key.Name == g.objects[0].Meta().GetName()
		return isOfTheObject && slices.Equal(v.fieldsOfObject(c.New)[path], values)
	})
}

// isRequested reports whether the user has written a value in a step, in any field.
func (v *view) isRequested(step int, values []string) bool {
	for _, c := range v.Changes {
		if c.Step != step || c.Author != service.User {
			continue
		}
		for path, written := range v.fieldsOfObject(c.New) {
			if slices.Equal(written, values) &&
				!slices.Equal(written, v.fieldsOfObject(c.Old)[path]) {
				return true
			}
		}
	}
	return false
}

// lastWrite returns the last change of a field before a checkpoint. Its Author
// is the Cluster if there is none.
func (v *view) lastWrite(step int, id, path string) Change {
	if id == outsideID {
		return Change{Author: service.Controller, Step: step}
	}
	for _, c := range slices.Backward(v.groupAt(step, id).changes) {
		if c.New == nil {
			continue
		}
		if !slices.Equal(v.fieldsOfObject(c.Old)[path], v.fieldsOfObject(c.New)[path]) {
			return *c
		}
	}
	return Change{Author: service.Cluster}
}
