package client

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"sync"
	"time"

	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/gocampus/hark/suites/bench/internal/process"
	"github.com/gocampus/hark/suites/bench/internal/report"
)

// This file measures what only shows in a program that runs for long: a relist,
// the CPU of an ordinary day, and the memory over time.

// measureRelist makes the side miss some changes and list again. It adds the
// costs of that to result.
func (s *session) measureRelist(result Result) error {
	if err := s.watches.Expire(s.meetOtherSides); err != nil {
		return err
	}
	expiredAt := time.Now()
	began := process.CPUTime()

	if s.job.MeasuresPause {
		result[RelistPause] = s.longestGetDuring(s.awaitRelist).Seconds()
	} else {
		s.awaitRelist()
	}
	process.WaitUntilIdle()

	result[RelistCPU] = (process.CPUTime() - began).Seconds() / float64(s.job.Set.Count)
	result[RelistedRSS] = process.PeakRSS()
	if s.timeline == nil {
		return nil
	}
	return s.timeline.save(filepath.Join(s.job.Timelines, s.job.Side+".json"), expiredAt)
}

// awaitRelist returns when the side has finished its work for a relist.
func (s *session) awaitRelist() {
	<-s.handledLast
	time.Sleep(2 * time.Second) // the last change need not be the end of the relist
}

// longestGetDuring keeps getting an object until await returns.
func (s *session) longestGetDuring(await func()) (longest time.Duration) {
	// A pause is underestimated by up to this period.
	const period = 5 * time.Millisecond
	stopReading := repeat(period, func() {
		began := time.Now()
		utilruntime.Must(s.getLast())
		longest = max(longest, time.Since(began))
	})

	await()
	stopReading()
	return longest
}

// How often each pod changes in a calm cluster, and in a busy one.
const (
	CalmPeriod = time.Hour
	BusyPeriod = 10 * time.Minute
)

// measureSteady adds all CPU time of Job.SteadyFor to result, in which pods
// change at an even rate.
func (s *session) measureSteady(result Result) error {
	period := CalmPeriod
	if s.job.has("+busy") {
		period = BusyPeriod
	}
	rate := float64(s.job.Set.Count) / period.Seconds()

	if err := s.meetOtherSides(); err != nil {
		return err
	}
	s.watches.Play(rate)

	// Go collects garbage at least every two minutes. Right after the collection
	// of measureSync, chance would decide whether six minutes contain two more of
	// them, or three as they do in the long run. This pause also keeps the return
	// of the start's memory to the system out of the figure.
	time.Sleep(s.job.SteadyFor / 18)

	began := process.CPUTime()
	callsBefore := s.calls.Load()
	time.Sleep(s.job.SteadyFor)
	result[SteadyCPU] = (process.CPUTime() - began).Seconds() / s.job.SteadyFor.Seconds()

	// A side that has lost its watch must not pass as a thrifty one.
	handled := s.calls.Load() - callsBefore
	if want := int64(rate * s.job.SteadyFor.Seconds()); 10*handled < 9*want {
		return fmt.Errorf("the side has handled %d updates instead of %d", handled, want)
	}
	return nil
}

// timeline records the resident memory of the process.
type timeline struct {
	began time.Time
	stop  func()
	data  report.Timeline // its Samples belong to another goroutine until stop
}

func startTimeline() *timeline {
	t := &timeline{began: time.Now()}
	t.stop = repeat(500*time.Millisecond, func() {
		sample := report.Sample{Seconds: t.secondsAt(time.Now()), MiB: int(process.RSS()) >> 20}
		t.data.Samples = append(t.data.Samples, sample)
	})
	return t
}

// secondsAt returns the seconds since the start, with one decimal.
func (t *timeline) secondsAt(moment time.Time) float64 {
	return math.Round(10*moment.Sub(t.began).Seconds()) / 10
}

// save ends the recording, and writes it to a file.
func (t *timeline) save(file string, relistAt time.Time) error {
	t.stop()
	t.data.RelistAt = t.secondsAt(relistAt)
	text, err := json.Marshal(t.data)
	if err != nil {
		return err
	}
	return os.WriteFile(file, append(text, '\n'), 0o644)
}

// repeat calls do in a goroutine, with a pause after each call. stop waits for
// that goroutine to end.
func repeat(pause time.Duration, do func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { wait.Until(do, pause, ctx.Done()) })
	return func() {
		cancel()
		running.Wait()
	}
}
