package history

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/harktest/internal/service"
	"github.com/gocampus/hark/internal/key"
)

// outsideID is the name of the state outside of the cluster.
const outsideID = "outside"

// state is the state of a run at a checkpoint, by the canonical names of the objects.
type state map[string]*group

// group has the objects with one canonical name, and the counts of all that have had it.
type group struct {
	resource string
	objects  []*object.Version
	versions []*object.Version // all that they have had
	gone     []*object.Version // the last version of each one that the controller has deleted
	example  string            // the real name of one of them, or of one that is gone
	// matters is set unless only the simulated cluster has ever written these objects: they then follow from others.
	matters bool
	// isOfUser is set if the user has created one of them.
	isOfUser bool
	// authors has those who have written them.
	authors map[service.Author]bool
	// hasOwnStatus is set if the controller has written their status, and hasClusterStatus if the simulated cluster has.
	hasOwnStatus, hasClusterStatus bool

	created int // by the controller
	// orphaned is the part of created whose owner was gone or terminating already.
	orphaned int
	// remade is the part of created that has no owner, and has replaced a deleted one while a finalizer was at work. Each
	// retry of a cleanup makes its helper again.
	remade int
	// living is the number of those that exist and are not terminating.
	living  int
	deleted int // by the controller
	removed int // by anybody
	// lastCreation is the step in which the newest of them was created.
	lastCreation int

	fields map[string][]string // the sorted values of each path in all objects; nil until fieldsOf has set it
}

// view is a run with canonical names.
type view struct {
	*Run
	words  vocabulary
	keys   outsideKeys
	clean  func(string) string
	states map[int]state
	// flattened has the fields of the objects, most of which are in several states.
	flattened map[*object.Version]map[string][]string
}

func newView(r *Run, words vocabulary, keys outsideKeys) *view {
	return &view{
		Run: r, words: words, keys: keys, clean: words.textCleaner(r),
		states: map[int]state{}, flattened: map[*object.Version]map[string][]string{},
	}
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
	s := state{}
	groups := map[name]*group{}
	newest := map[name]*object.Version{}
	owners := lives{isLiving: map[types.UID]bool{}, finalizing: map[types.UID]int{}}
	end := v.Checkpoints[step]
	for i := range v.Changes[:end.Changes] {
		c := &v.Changes[i]
		n := name{c.Resource, c.Key}
		if groups[n] == nil {
			groups[n] = s.groupOf(v.words.idOf(c), c.Resource)
		}
		groups[n].count(c, owners)
		newest[n] = c.New
		owners.note(c)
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

func (s state) groupOf(id, resource string) *group {
	if s[id] == nil {
		s[id] = &group{resource: resource, authors: map[service.Author]bool{}}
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

// lives tells which objects are at their end, at one point of a run.
type lives struct {
	isLiving map[types.UID]bool // has all objects that have ever existed
	// finalizing has the objects that a finalizer still holds, each with the step in which the user has deleted it.
	finalizing map[types.UID]int
}

func (l lives) note(c *Change) {
	uid := c.metadata().GetUID()
	l.isLiving[uid] = c.New != nil && c.New.Meta().GetDeletionTimestamp() == nil
	switch {
	case c.New == nil || len(c.New.Meta().GetFinalizers()) == 0:
		delete(l.finalizing, uid)
	case c.IsDeletion() && c.Author == service.User:
		l.finalizing[uid] = c.Step
	}
}

// isFinalizing reports whether a finalizer holds an object that a step has deleted.
func (l lives) isFinalizing(step int) bool {
	return slices.Contains(slices.Collect(maps.Values(l.finalizing)), step)
}

// isOrphan reports whether an object has an owner that is gone or terminating.
func (l lives) isOrphan(object metav1.Object) bool {
	return slices.ContainsFunc(object.GetOwnerReferences(), func(owner metav1.OwnerReference) bool {
		isLiving, isKnown := l.isLiving[owner.UID]
		return isKnown && !isLiving
	})
}

// count adds a change to the counts.
func (g *group) count(c *Change, owners lives) {
	g.example = c.Key.Name
	g.authors[c.Author] = true
	g.versions = append(g.versions, c.New)
	holdsData := c.Resource == "persistentvolumeclaims"
	if c.Author != service.Cluster || holdsData {
		g.matters = true
	}
	if c.Old == nil {
		g.living++
		g.lastCreation = c.Step
		g.isOfUser = g.isOfUser || c.Author == service.User
	}
	if c.IsDeletion() {
		g.living--
		g.removed++
	}
	if c.Subresource == "status" && c.Author == service.Cluster {
		g.hasClusterStatus = true
	}
	if c.Author != service.Controller {
		return
	}
	switch {
	case c.Old == nil:
		isAgain := g.created > 0 && g.living == 1
		g.created++
		switch {
		case owners.isOrphan(c.New.Meta()):
			g.orphaned++
		case isAgain && len(c.New.Meta().GetOwnerReferences()) == 0 && owners.isFinalizing(c.Step):
			g.remade++
		}
	case c.IsDeletion():
		g.deleted++
		g.gone = append(g.gone, c.Old)
	case c.Subresource == "status":
		g.hasOwnStatus = true
	}
}

// hasEnded reports whether an item is a condition that was True and is False now, such as Progressing. That says the same as no
// condition, which is what many controllers leave if they have not seen the state that it stands for.
func (v *view) hasEnded(g *group, item string) bool {
	if !strings.Contains(item, "conditions[") {
		return false
	}
	status := item + ".status"
	isFalse := slices.Equal(slices.Compact(slices.Clone(v.fieldsOf(g)[status])), []string{`"False"`})
	return isFalse && slices.ContainsFunc(g.versions, func(version *object.Version) bool {
		return slices.Contains(v.fieldsOfObject(version)[status], `"True"`)
	})
}

// haveHad reports whether each of some values is that of a field in another object of a group, counting those that the controller has
// deleted. It is false without values.
func (v *view) haveHad(g *group, path string, values []string) bool {
	known := slices.Clone(v.fieldsOf(g)[path])
	for _, version := range g.gone {
		known = append(known, v.fieldsOfObject(version)[path]...)
	}
	for _, value := range values {
		i := slices.Index(known, value)
		if i < 0 {
			return false
		}
		known = slices.Delete(known, i, i+1)
	}
	return len(values) > 0 && len(values) == len(v.fieldsOf(g)[path])
}

// fieldsOf returns the fields of a group's objects.
func (v *view) fieldsOf(g *group) map[string][]string {
	if g.fields != nil {
		return g.fields
	}
	g.fields = map[string][]string{}
	for _, version := range g.objects {
		for path, values := range v.fieldsOfObject(version) {
			g.fields[path] = append(g.fields[path], values...)
		}
	}
	for _, values := range g.fields {
		slices.Sort(values)
	}
	return g.fields
}

// fieldsOfObject returns the fields of an object, which may be nil.
func (v *view) fieldsOfObject(version *object.Version) map[string][]string {
	if version == nil || v.flattened[version] != nil {
		return v.flattened[version]
	}
	var content map[string]any
	encoded, err := version.JSON(version.Kind())
	if err == nil {
		err = json.Unmarshal(encoded, &content)
	}
	if err != nil {
		panic("history: a stored object does not encode: " + err.Error()) // the server has checked that
	}
	if secret, isSecret := version.Object().(*corev1.Secret); isSecret {
		data, _ := content["data"].(map[string]any)
		for name, value := range secret.Data {
			data[name] = string(value) // base64 would hide times and names
		}
	}
	delete(content, "apiVersion")
	delete(content, "kind")
	if metadata, isMap := content["metadata"].(map[string]any); isMap {
		for _, field := range []string{"name", "managedFields", "uid", "creationTimestamp"} {
			delete(metadata, field)
		}
	}
	v.flattened[version] = v.flatten(content, func(key string) (string, bool) { return key, false })
	return v.flattened[version]
}

// flatten returns the sorted values of each path in decoded JSON. The items of a list are told apart by their name or
// type, and not by their order. Empty lists and maps count as absent. Keys and the names of items go through canonical.
// Several random ones share a path, so each of them gets a value there, by which they are counted.
func (v *view) flatten(root any, canonical func(key string) (name string, isRandom bool)) map[string][]string {
	fields := map[string][]string{}
	var walk func(path string, value any, isCounted bool)
	walk = func(path string, value any, isCounted bool) {
		switch value.(type) {
		case nil, map[string]any, []any:
			if isCounted {
				fields[path] = append(fields[path], "an entry")
			}
		}
		switch value := value.(type) {
		case nil:
		case map[string]any:
			for name, member := range value {
				if !isVolatile(name) {
					name, isRandom := canonical(v.clean(name))
					walk(strings.TrimPrefix(path+"."+name, "."), member, isRandom)
				}
			}
		case []any:
			for _, item := range value {
				members, _ := item.(map[string]any)
				name, _ := members["name"].(string)
				itemType, _ := members["type"].(string)
				name, isRandom := canonical(v.clean(cmp.Or(name, itemType)))
				walk(path+"["+name+"]", item, isRandom)
			}
		case string:
			fields[path] = append(fields[path], strconv.Quote(v.clean(value)))
		case float64:
			fields[path] = append(fields[path], v.clean(strconv.FormatFloat(value, 'f', -1, 64)))
		default:
			fields[path] = append(fields[path], fmt.Sprint(value))
		}
	}
	walk("", root, false)
	for _, values := range fields {
		slices.Sort(values)
	}
	return fields
}

// isVolatile reports whether a field counts changes, or depends on the order in which the cluster has seen them.
func isVolatile(name string) bool {
	switch name {
	case "generation", "resourceVersion", "nodeName", "deployment.kubernetes.io/revision":
		return true
	}
	return strings.HasSuffix(name, "Generation")
}
