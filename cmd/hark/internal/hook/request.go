package hook

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/display/diff"
	"github.com/gocampus/hark/watch"
)

// Schema names the format of a Request, the JSON document that the program of
// "hark run" reads for each run. Users' scripts depend on the JSON names in
// this file.
const Schema = "hark.run/v1"

// Unselected is the type of a request for an object that exists, but has left
// the selectors.
const Unselected watch.EventType = "UNSELECTED"

// Key identifies one object. A program never runs twice at once for the same key.
type Key struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`

	// Resource is the name that kubectl uses: "pods", "deployments.apps".
	Resource string `json:"resource"`

	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
}

// String returns pods/default/web, or nodes/node-1 for a cluster-scoped kind.
func (k Key) String() string {
	if k.Namespace == "" {
		return k.Resource + "/" + k.Name
	}
	return k.Resource + "/" + k.Namespace + "/" + k.Name
}

// Cause is a change, or another reason for a run.
type Cause struct {
	// Type is the type of the change. A cause without a change, such as a
	// requeue, appears as a modification.
	Type watch.EventType `json:"type"`

	// Cause is a telemetry.Reason, for example:
	//   - initial, watch, relist or resync, for an event of the informer
	//   - takeover, if this process has just become responsible for the object
	//   - scope, if a namespace has entered or left the set of watched ones
	//   - requeue, if the program or a person has asked for the run
	Cause string `json:"cause"`

	// ResourceVersion is that of the changed object after the change, or before
	// it for a deletion.
	ResourceVersion string `json:"resourceVersion"`

	// Time is when the cause arrived, in UTC.
	Time time.Time `json:"time"`

	// Key is set if the changed object is a related one, and not the object of
	// the request.
	Key *Key `json:"key,omitempty"`

	// Own is true if the program made the change, according to its field manager.
	Own bool `json:"own,omitempty"`

	// Diff lists the changed fields if the request's own object was modified, and
	// both of its states could be decoded. Otherwise it is nil. It is a pointer
	// so that an empty diff is written as [], and not omitted.
	Diff *[]diff.Change `json:"diff,omitempty"`
}

// Request is the input of a program. The fields are written in this order.
type Request struct {
	Schema string `json:"schema"`

	// ID is random. Only Stream sends it, and the answer must repeat it.
	ID string `json:"id,omitempty"`

	Key Key `json:"key"`

	// Type sums up the types of all causes. For example, it is ADDED for an
	// object that was created and then updated.
	Type watch.EventType `json:"type"`

	// Object is the newest state, by default without managedFields. It is null if
	// Type is DELETED or UNSELECTED.
	Object map[string]any `json:"object"`

	// Last is the last known state of an object that was deleted or has left the
	// selectors. It is null if no state is known, and whenever Object is set.
	Last map[string]any `json:"last"`

	// Related holds the objects of each relation of --related. No list is null.
	// They come from Encode, and requests may share them.
	Related map[string][]json.RawMessage `json:"related,omitempty"`

	// Optional holds the objects of --related-optional, by relation and type. A
	// list is null while the server lacks its type.
	Optional map[string]map[string][]json.RawMessage `json:"optional,omitempty"`

	// Causes holds the changes that the program has not yet handled, the oldest
	// first. A retry gets those of the failed run again. If there are many
	// changes, the last entry stands for all newer ones.
	Causes []Cause `json:"causes"`

	// Merged is the number of changes that this run handles, minus one.
	Merged int `json:"merged"`

	// Attempt is the number of this try since the last success, from 1.
	Attempt int `json:"attempt"`

	// Deadline is the time at which the program will be asked to end; null means
	// never.
	Deadline *time.Time `json:"deadline"`

	// TraceParent is the W3C trace context of the run; "" if it is not traced.
	TraceParent string `json:"traceparent,omitempty"`
}

// environment returns the main fields of the request as environment variables.
func (r *Request) environment() []string {
	deadline := ""
	if r.Deadline != nil {
		deadline = r.Deadline.Format(time.RFC3339Nano)
	}

	env := []string{
		"HARK_SCHEMA=" + r.Schema,
		"HARK_KEY=" + r.Key.String(),
		"HARK_TYPE=" + string(r.Type),
		"HARK_API_VERSION=" + r.Key.APIVersion,
		"HARK_KIND=" + r.Key.Kind,
		"HARK_RESOURCE=" + r.Key.Resource,
		"HARK_NAMESPACE=" + r.Key.Namespace,
		"HARK_NAME=" + r.Key.Name,
		"HARK_RESOURCE_VERSION=" + r.resourceVersion(),
		"HARK_CAUSE=" + r.joinCauses(),
		"HARK_MERGED=" + strconv.Itoa(r.Merged),
		"HARK_ATTEMPT=" + strconv.Itoa(r.Attempt),
		"HARK_DEADLINE=" + deadline,
	}
	if r.TraceParent != "" {
		env = append(env, "TRACEPARENT="+r.TraceParent)
	}
	return env
}

// resourceVersion returns the version of the object, or of its last known state.
func (r *Request) resourceVersion() string {
	state := r.Object
	if state == nil {
		state = r.Last
	}

	metadata, _ := state["metadata"].(map[string]any)
	version, _ := metadata["resourceVersion"].(string)
	return version
}

// joinCauses returns the distinct values of Cause.Cause, separated by commas:
// "watch", or "initial,watch".
func (r *Request) joinCauses() string {
	var names []string
	for _, c := range r.Causes {
		if !slices.Contains(names, c.Cause) {
			names = append(names, c.Cause)
		}
	}
	return strings.Join(names, ",")
}
