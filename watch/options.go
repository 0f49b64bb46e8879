package watch

import "time"

// ReflectorOptions say how an informer lists and watches. The zero value is ready to use.
type ReflectorOptions struct {
	// PageSize of lists. 0 means 500 for the first page, and eight times more for each further
	// one. A negative value asks for the whole list at once.
	PageSize int64
	// NoStreaming uses LIST and WATCH instead of a streaming list.
	NoStreaming bool
	// WatchTimeout is how long the server is asked to keep a watch open. Each watch uses a
	// random time between one and two WatchTimeouts. 0 means 5 minutes.
	WatchTimeout time.Duration
	// IdleTimeout ends a list or watch that has delivered nothing for this time.
	// Servers send bookmarks about once a minute. For a kind without bookmarks it ends only the
	// first watch. 0 means 150 seconds.
	IdleTimeout time.Duration
	// MinBackoff and MaxBackoff limit the pause after a failure. The pause doubles with each
	// failure, and varies by 20 %. After network errors and with Retry-After it grows slowly.
	// 0 means 800 ms and 30 seconds.
	MinBackoff, MaxBackoff time.Duration
	// DropMissing empties the store when a list finds that the server no longer has the kind.
	// By default the store keeps its objects: "not found" may be a temporary fault.
	DropMissing bool
	// OnStatus is called when Phase, Reason or Synced has changed. It must return soon.
	OnStatus func(Status)
	// OnBadObject is called for each object or event that cannot be read and is skipped.
	// It must return soon.
	OnBadObject func(*Error)
}
