package server

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/watch"
	apistorage "k8s.io/apiserver/pkg/storage"
)

// oneWatch is a store with a single watch.
type oneWatch struct {
	apistorage.Interface
	source watch.Interface
}

func (s oneWatch) Watch(context.Context, string, apistorage.ListOptions) (watch.Interface, error) {
	return s.source, nil
}

func TestWatch_endsOnlyIfItsClientDoesNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const events = 500
		source := watch.NewFakeWithChanSize(events, false)
		for range events {
			source.Add(&corev1.Pod{})
		}
		w, err := likeWatchCache{oneWatch{source: source}}.Watch(t.Context(), "", apistorage.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		for range 10 {
			time.Sleep(stallTimeout / 2)
			<-w.ResultChan()
		}
		if source.IsStopped() {
			t.Error("the watch of a slow client has ended")
		}
		time.Sleep(2 * stallTimeout)
		if !source.IsStopped() {
			t.Error("the watch of a stalled client goes on")
		}
		for range w.ResultChan() { // it is closed
		}
	})
}
