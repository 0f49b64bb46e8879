package reflector

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/gocampus/hark/watch"
)

func settingsOf(o watch.ReflectorOptions) settings {
	least := positiveOr(o.MinBackoff, 800*time.Millisecond)
	most := max(positiveOr(o.MaxBackoff, 30*time.Second), least)
	timeout := positiveOr(o.WatchTimeout, 5*time.Minute)
	pageSize, pageGrowth := o.PageSize, int64(1)
	if pageSize == 0 {
		pageSize, pageGrowth = 500, 8
	}
	return settings{
		pageSize:     max(pageSize, 0),
		pageGrowth:   pageGrowth,
		watchTimeout: func() time.Duration { return timeout + rand.N(timeout) },
		grace:        30 * time.Second,
		idle:         positiveOr(o.IdleTimeout, 150*time.Second),
		initialIdle:  15 * time.Second,
		initialLimit: 10 * time.Minute,
		backoff:      func(failures int) time.Duration { return jitter(exponentialBackoff(least, most, failures)) },
		retry:        func(retries int) time.Duration { return jitter(gradualBackoff(least, most, retries)) },
		reread:       func(times int) time.Duration { return exponentialBackoff(30*time.Second, 10*time.Minute, times) },
		missing:      func(failures int) time.Duration { return jitter(exponentialBackoff(least, 5*time.Minute, failures)) },
		dropMissing:  o.DropMissing,
		streaming:    !o.NoStreaming,
	}
}

// jitter varies a pause, so that clients that failed together do not retry together.
func jitter(d time.Duration) time.Duration {
	return time.Duration(float64(d) * (0.8 + 0.4*rand.Float64()))
}

// exponentialBackoff returns least for the first failure, and doubles it with each further one up to
// most.
func exponentialBackoff(least, most time.Duration, failures int) time.Duration {
	return time.Duration(min(math.Ldexp(float64(least), max(failures-1, 0)), float64(most)))
}

// gradualBackoff returns least for ten retries, and a seventh more for each further one up to most. So
// the last pause adds less than a fifth to a long outage.
func gradualBackoff(least, most time.Duration, retries int) time.Duration {
	return time.Duration(min(float64(least)*math.Pow(8.0/7, float64(max(retries-10, 0))), float64(most)))
}

func positiveOr(d, otherwise time.Duration) time.Duration {
	if d > 0 {
		return d
	}
	return otherwise
}
