// Package loglimit keeps the warnings of many informers from flooding the log,
// because an outage hits hundreds of them at once.
package loglimit

import (
	"time"

	"golang.org/x/time/rate"
)

// Limit admits ten warnings at once, and then three a minute. It is safe for
// concurrent use.
type Limit struct {
	limiter *rate.Limiter
	notice  rate.Sometimes
}

// New returns a Limit for one type of warning.
func New() *Limit {
	return &Limit{
		limiter: rate.NewLimiter(rate.Every(20*time.Second), 10),
		notice:  rate.Sometimes{Interval: 5 * time.Minute},
	}
}

// Admit counts a warning, and returns true if it may be logged. A watch that is
// turned down should ask again at its next retry, so that each lasting failure is
// logged in the end.
func (l *Limit) Admit() bool { return l.limiter.Allow() }

// Explain logs that warnings are left out, at most every five minutes.
func (l *Limit) Explain(log func(message string, attributes ...any)) {
	l.notice.Do(func() {
		log("too many watches are failing to log them all",
			"hint", "check the API server, and the connection to it")
	})
}
