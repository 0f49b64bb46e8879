package history

import (
	"cmp"
	"slices"

	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/internal/apiserver/service"
	"github.com/gocampus/hark/watch"
)

// A state holds the objects of a run at a checkpoint, which is the end of a
// step. Generated names differ from run to run, so the objects are grouped by
// an id without random parts, their canonical name. For example, the pods
// "web-x7k2p" and "web-9qd4z" form the group "pods/default/web-*".
type state map[string]*group

// A group holds the objects with one canonical name, and their history.
type group struct {
	resource string
	objects  []*object.Version // those that exist at the checkpoint, in any order

	// These are maintained by add, and also cover the objects that are gone.
	changes          []*Change
	example          string // the real name of one object
	created, deleted int    // how many the controller created and deleted
	lastCreation     int    // the step in which the newest one was created
	isCreatedByUser  bool   // the user created at least one
	isCompared       bool   // see needsComparison

	// fields caches the result of view.fieldsOf.
	fields fieldValues
}

// ensureGroup returns the group of a canonical name, and adds it if it is missing.
func (s state) ensureGroup(id, resource string) *group {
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
	g.isCompared = g.isCompared || g.needsComparison(c)

	if c.Old == nil {
		g.lastCreation = c.Step
		g.isCreatedByUser = g.isCreatedByUser || c.Author == service.User
	}

	switch {
	case c.Author != service.Controller:
		// Only what the controller does is counted.
	case c.Old == nil:
		g.created++
	case c.IsDeletion():
		g.deleted++
	}
}

// needsComparison reports whether a change makes the group worth comparing.
func (g *group) needsComparison(c *Change) bool {
	// The deletion of a user's object always matters, even if the object stems
	// from the setup and the garbage collector deletes it.
	if g.isCreatedByUser && c.IsDeletion() {
		return true
	}

	// The setup is the same in every run, and what the simulated cluster writes
	// follows from other objects. PersistentVolumeClaims matter even if the
	// cluster has created them, because they hold data.
	isSetup := c.Author == service.User && c.Step == 0
	isDerived := c.Author == service.Cluster && c.Resource != "persistentvolumeclaims"
	return !isSetup && !isDerived
}

// A view presents a run in canonical form, without its random parts, so that it
// can be compared with another.
type view struct {
	*Run
	words vocabulary          // makes the names of objects canonical
	keys  outsideKeys         // does so for the keys of the state outside of the cluster
	clean func(string) string // does so for values
	// verbatim is a view with the same names of objects, whose values keep their
	// times and random parts. Its own field verbatim is nil.
	verbatim *view

	// states caches the results of stateAt, by step.
	states map[int]state
	// flattened caches the results of fieldsOfObject, because most objects are in
	// several states.
	flattened map[*object.Version]fieldValues
}

func newView(r *Run, words vocabulary, keys outsideKeys) *view {
	with := func(clean func(string) string) *view {
		return &view{
			Run:       r,
			words:     words,
			keys:      keys,
			clean:     clean,
			states:    map[int]state{},
			flattened: map[*object.Version]fieldValues{},
		}
	}
	v := with(words.textCleaner(r))
	v.verbatim = with(unchanged)
	return v
}

// stateAt returns the state at the checkpoint of a step. It is empty if the run
// has no such checkpoint. The result is cached, and shared between callers.
func (v *view) stateAt(step int) state {
	if s := v.states[step]; s != nil {
		return s
	}

	end := v.Checkpoints[step]
	s := v.replay(v.Changes[:end.Changes])
	if end.Outside != nil {
		// This group has no objects from which fieldsOf could compute its fields, so
		// they are set here.
		s[outsideID] = &group{isCompared: true, fields: v.flatten(end.Outside, v.keys.canonical)}
	}
	v.states[step] = s
	return s
}

// replay returns the state that results from a sequence of changes.
func (v *view) replay(changes []Change) state {
	type realName struct {
		resource string
		key      watch.Key
	}

	s := state{}
	groups := map[realName]*group{}
	newest := map[realName]*object.Version{} // nil after a removal
	for i := range changes {
		c := &changes[i]
		name := realName{resource: c.Resource, key: c.Key}
		if groups[name] == nil {
			groups[name] = s.ensureGroup(v.words.idOf(c), c.Resource)
		}
		groups[name].add(c)
		newest[name] = c.New
	}

	for name, version := range newest {
		if version != nil {
			groups[name].objects = append(groups[name].objects, version)
		}
	}
	return s
}

// groupAt returns the group of a canonical name at a checkpoint. It may be empty.
func (v *view) groupAt(step int, id string) *group { return cmp.Or(v.stateAt(step)[id], &group{}) }

// valuesAt returns the values of a field at a checkpoint, or nil.
func (v *view) valuesAt(step int, id, path string) []string {
	return v.fieldsOf(v.groupAt(step, id))[path]
}

// hadValues reports whether a field had the given values at some time before a
// checkpoint. nil stands for an object without the field.
func (v *view) hadValues(step int, id, path string, values []string) bool {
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

// isSetByUser reports whether, in a step, the user changed any field to the
// given values.
func (v *view) isSetByUser(step int, values []string) bool {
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

// lastWrite returns the last change of a field before the checkpoint of a step.
// If there is none, the result has only an Author, service.Cluster, because
// neither the user nor the controller has written the field. The state outside
// of the cluster has no history, and counts as written by the controller in
// this step.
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
