package harktest

import (
	"cmp"
	"fmt"
	"time"
)

// Options configures a Server. The zero value works. Numbers and times must not be
// negative.
type Options struct {
	// Addr is the address to listen on. Default "127.0.0.1:0", a free loopback port.
	Addr string
	// TLS serves HTTPS with HTTP/2, with a self-signed certificate that Config and
	// Kubeconfig trust. By default the server speaks HTTP/1.1 and HTTP/2 without
	// encryption.
	TLS bool
	// Token is a bearer token that every request must carry. Config and Kubeconfig
	// contain it. It implies TLS, because kubectl sends no credentials over plain
	// HTTP. If it is empty, there is no authentication.
	Token string
	// InMemory replaces the port with pipes within the process, so that the server
	// can run inside a testing/synctest bubble. Only clients with Config reach it.
	// Addr is ignored.
	InMemory bool

	// Setup is called by New before the server listens, to preload objects and
	// register kinds. New returns its error unchanged. URL and Config have no
	// address yet.
	Setup func(*Server) error

	// StartVersion is the resourceVersion before the first change, at most 1<<62.
	// Default 0.
	StartVersion uint64
	// History is the number of past changes that are kept for each kind, for watches
	// and older lists. Default 10,000.
	History int
	// WatchBuffer is the number of changes that a watch may lag behind before it is
	// closed. It defaults to History.
	WatchBuffer int
	// BookmarkInterval is the time between the bookmarks of a watch that asked for
	// them. Default one minute.
	BookmarkInterval time.Duration
	// WatchTimeout ends a watch that has no timeoutSeconds. Default 30 minutes.
	WatchTimeout time.Duration

	// NoStreamingLists rejects sendInitialEvents, as servers before 1.32 do.
	NoStreamingLists bool
	// NoAggregatedDiscovery serves only the discovery documents of single groups and
	// versions, as servers before 1.26 do.
	NoAggregatedDiscovery bool
	// NoCompression sends lists above 128 KiB without gzip, even if the client
	// accepts it.
	NoCompression bool
	// TrackManagedFields records managedFields for every write, as a real server
	// does. This costs more than the write itself. By default they are recorded
	// only for objects changed by server-side apply.
	TrackManagedFields bool
	// Version is the server's version. Default "v1.37.3". From "v1.38.0" on, a deletion
	// returns the resourceVersion of the removal, and an unknown path gets a Status.
	Version string

	// RequestLimit is the number of requests that are kept for Requests. Default
	// 10,000.
	RequestLimit int
	// Story configures a simulation of nodes and some built-in controllers, which
	// runs until the server is closed; see Server.RunStory. If it is nil, nothing
	// is simulated.
	Story *StoryOptions
}

const (
	defaultBookmarkInterval = time.Minute
	defaultWatchTimeout     = 30 * time.Minute
	defaultVersion          = "v1.37.3"
	defaultRequestLimit     = 10_000
)

// withDefaults returns o with its defaults filled in. Those of History and
// WatchBuffer are left to the packages that use them.
func (o Options) withDefaults() Options {
	o.Addr = cmp.Or(o.Addr, "127.0.0.1:0")
	o.TLS = o.TLS || o.Token != ""
	o.BookmarkInterval = cmp.Or(o.BookmarkInterval, defaultBookmarkInterval)
	o.WatchTimeout = cmp.Or(o.WatchTimeout, defaultWatchTimeout)
	o.Version = cmp.Or(o.Version, defaultVersion)
	o.RequestLimit = cmp.Or(o.RequestLimit, defaultRequestLimit)
	return o
}

// maxStartVersion leaves enough versions for any test.
const maxStartVersion = 1 << 62

// validate returns an error for the first invalid field.
func (o Options) validate() error {
	err := cmp.Or(
		validateStartVersion(o.StartVersion),
		validateNonNegative("History", o.History),
		validateNonNegative("WatchBuffer", o.WatchBuffer),
		validateNonNegative("BookmarkInterval", o.BookmarkInterval),
		validateNonNegative("WatchTimeout", o.WatchTimeout),
		validateNonNegative("RequestLimit", o.RequestLimit),
	)
	if err != nil {
		return fmt.Errorf("Options: %w", err)
	}

	if o.Story != nil {
		return o.Story.validate()
	}
	return nil
}

func validateStartVersion(v uint64) error {
	if v > maxStartVersion {
		return fmt.Errorf("StartVersion is %d; want at most 1<<62", v)
	}
	return nil
}

func validateNonNegative[T int | time.Duration](field string, value T) error {
	if value < 0 {
		return fmt.Errorf("%s is %v; want none or more than 0", field, value)
	}
	return nil
}
