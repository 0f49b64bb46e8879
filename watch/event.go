package watch

// EventType says whether an object was added, modified or deleted. Its values
// are the strings of the Kubernetes watch API.
type EventType string

// The types of changes.
const (
	EventAdded    EventType = "ADDED"
	EventModified EventType = "MODIFIED"
	EventDeleted  EventType = "DELETED"
)

// Cause says why a handler gets an event. Not every event stands for a change
// that has just happened on the server. The zero value is no valid cause.
type Cause uint8

const (
	// CauseInitial means that the object existed when the informer or handler started.
	CauseInitial Cause = iota + 1
	// CauseWatch means that the server has sent a change.
	CauseWatch
	// CauseRelist means that a list has shown a change that the watch missed.
	CauseRelist
	// CauseResync means that nothing has changed. The handler has asked to get
	// all objects again at regular intervals.
	CauseResync
	// CauseScope means that the object has not changed, but the informer has
	// begun or ceased to watch its namespace. After a Deleted event with this
	// cause, the object may well still exist on the server.
	CauseScope
)

var causeNames = [...]string{"unknown", "initial", "watch", "relist", "resync", "scope"}

// String returns "initial", "watch", "relist", "resync" or "scope", and
// "unknown" for any other value.
func (c Cause) String() string {
	if int(c) >= len(causeNames) {
		c = 0
	}
	return causeNames[c]
}

// MarshalText implements encoding.TextMarshaler. It never fails.
func (c Cause) MarshalText() ([]byte, error) { return []byte(c.String()), nil }
