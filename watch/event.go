package watch

// EventType is the type of a watch event, as the API writes it.
type EventType string

// The types of changes.
const (
	EventAdded    EventType = "ADDED"
	EventModified EventType = "MODIFIED"
	EventDeleted  EventType = "DELETED"
)

// Cause says why a handler gets an event.
type Cause uint8

const (
	// CauseInitial means that the object existed when the informer or handler started.
	CauseInitial Cause = iota + 1
	// CauseWatch means that the server has sent a change.
	CauseWatch
	// CauseRelist means that a list has shown a change that the watch missed.
	CauseRelist
	// CauseResync means that nothing has changed, and handlers get all objects again.
	CauseResync
	// CauseScope means that the object has not changed, but the informer has begun
	// or ceased to watch its namespace.
	CauseScope
)

var causeNames = [...]string{"unknown", "initial", "watch", "relist", "resync", "scope"}

// String returns initial, watch, relist, resync or scope.
func (c Cause) String() string {
	if int(c) >= len(causeNames) {
		c = 0
	}
	return causeNames[c]
}

// MarshalText implements encoding.TextMarshaler. It never fails.
func (c Cause) MarshalText() ([]byte, error) { return []byte(c.String()), nil }
