package reflector

import (
	"math/rand/v2"
	"time"

	"github.com/gocampus/hark/watch"
)

// Options say how an informer lists and watches. The zero value is ready to use.
type Options struct {
	// PageSize is the number of objects in each page of a list. 0 means 500 for
	// the first page, and eight times more for each further one. A negative value
	// asks for the whole list at once.
	PageSize int64
	// NoStreaming uses LIST and WATCH instead of a streaming list.
	NoStreaming bool
	// Consistent makes the first list a consistent read, with no fallback to
	// resourceVersion=0 after a failure.
	Consistent bool

	// WatchTimeout is how long the server is asked to keep a watch open. Each
	// watch uses a random time between one and two WatchTimeouts. 0 means 5
	// minutes.
	WatchTimeout time.Duration
	// IdleTimeout ends a list or watch that has delivered nothing for this time.
	// Servers send bookmarks about once a minute. For a kind without bookmarks it
	// ends only the first watch. 0 means 150 seconds.
	IdleTimeout time.Duration
	// MinBackoff and MaxBackoff limit the pause after a failure. The pause doubles
	// with each failure, and varies by 20 %. After network errors and with
	// Retry-After it grows slowly. 0 means 800 ms and 30 seconds.
	MinBackoff, MaxBackoff time.Duration
	// StaleAfter is how long requests may fail before the sink counts as stale. It
	// should exceed MaxBackoff. 0 means 40 seconds.
	StaleAfter time.Duration

	// OnUnavailable makes the kind optional. It is called whenever a list finds
	// that the server lacks the kind, forbids it, or cannot reach the aggregated
	// server that has it. Such a list counts for WaitSync and Refresh, and leaves
	// the sink as it is. It must return soon.
	OnUnavailable func(*watch.Error)
	// OnlyForbidden limits OnUnavailable to lists that are forbidden.
	OnlyForbidden bool
	// ForbiddenGrace delays OnUnavailable until lists have been forbidden for this
	// time. It does not apply to the first list, or to a kind that has just
	// appeared.
	ForbiddenGrace time.Duration
	// Dispensable also calls OnUnavailable while the server fails to make the
	// first list, even from its cache.
	Dispensable bool

	// LikeClientGo is for informers that stand in for those of client-go. Lists
	// have no timeouts, because their time includes the user's callbacks. After a
	// list with the version "" or "0", watches resume from their events.
	LikeClientGo bool
	// CustomSource, with LikeClientGo, says that the source need not be an API
	// server. Its versions may mean nothing and its watch may have no history. So
	// its version is never checked, its watches have no timeouts, and a list
	// follows a failed watch.
	CustomSource bool

	// OnStatus is called when Phase, Reason or Synced has changed. It must return
	// soon. For ErrListStalled, another goroutine than that of Run calls it.
	// Stale is never set in its argument; use OnStale and IsStale for that.
	OnStatus func(Status)
	// OnStale is called when Status.Stale may have changed, also from
	// another goroutine than OnStatus. It must return soon.
	OnStale func()
	// OnBadObject is called for each object or event that cannot be read and is
	// skipped. It must return soon.
	OnBadObject func(*watch.Error)
}

// settings holds the options and times of the protocol, with the defaults
// filled in. See Options for their meaning.
type settings struct {
	// The form of lists.
	streaming  bool
	pageSize   int64
	pageGrowth int64 // the factor from one page to the next
	smallList  int64 // see maxSmallList

	// Timeouts. An idle time is how long a request may deliver nothing.
	watchTimeout func() time.Duration
	grace        time.Duration // after a watch's timeout, until the request is closed
	idle         time.Duration // of a watch
	listIdle     time.Duration // of a LIST; also the wait for any list's response
	streamIdle   time.Duration // of a streaming list
	listLimit    time.Duration // the longest time of a list

	// Pauses.
	backoff func(failures int) time.Duration // after a failure
	retry   func(retries int) time.Duration  // after a transient failure
	reread  func(times int) time.Duration    // between lists while the watch continues

	// Optional kinds.
	optional       bool
	onlyForbidden  bool
	forbiddenGrace time.Duration
	dispensable    bool

	// Compatibility with client-go.
	likeClientGo bool
	customSource bool
}

// never stands for no timeout. It is a year, so that deadlines need no special
// case.
const never = 365 * 24 * time.Hour

// settingsOf returns the machine's settings, with defaults for the options that
// are not set.
func settingsOf(o Options) settings {
	least := positiveOr(o.MinBackoff, 800*time.Millisecond)
	most := max(positiveOr(o.MaxBackoff, 30*time.Second), least)
	timeout := positiveOr(o.WatchTimeout, 5*time.Minute)

	pageSize, pageGrowth := o.PageSize, int64(1)
	if pageSize == 0 {
		pageSize = 500
		pageGrowth = 8
	}

	s := settings{
		streaming:  !o.NoStreaming,
		pageSize:   max(pageSize, 0),
		pageGrowth: pageGrowth,
		smallList:  maxSmallList,

		watchTimeout: func() time.Duration { return timeout + rand.N(timeout) },
		grace:        30 * time.Second,
		idle:         positiveOr(o.IdleTimeout, 150*time.Second),
		streamIdle:   15 * time.Second,
		listLimit:    10 * time.Minute,

		backoff: func(failures int) time.Duration {
			return jitter(exponentialBackoff(least, most, failures))
		},
		retry: func(retries int) time.Duration {
			return jitter(gradualBackoff(least, most, retries))
		},
		reread: func(times int) time.Duration {
			return exponentialBackoff(30*time.Second, 10*time.Minute, times)
		},

		optional:       o.OnUnavailable != nil,
		onlyForbidden:  o.OnlyForbidden,
		forbiddenGrace: o.ForbiddenGrace,
		dispensable:    o.Dispensable,

		likeClientGo: o.LikeClientGo,
		customSource: o.CustomSource,
	}
	s.listIdle = s.idle

	if o.LikeClientGo {
		s.listIdle = never
		s.streamIdle = never
		s.listLimit = never
	}
	if o.CustomSource {
		s.idle = never
		s.grace = never
	}
	return s
}

func positiveOr(d, otherwise time.Duration) time.Duration {
	if d > 0 {
		return d
	}
	return otherwise
}
