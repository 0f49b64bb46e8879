package dash

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLoad_saysWhenOldBytesWereCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := New(Options{})
		counted := time.Now()
		d.loadDocument()

		// That is how long the bytes of very many objects are reused.
		d.load.bytesExpire = counted.Add(maxCacheTime)

		for _, want := range []time.Time{{}, counted, {}} {
			if got := d.loadDocument().BytesTime; !got.Equal(want) {
				t.Errorf("after %v: got %v; want %v", time.Since(counted), got, want)
			}
			time.Sleep(maxCacheTime / 2)
		}
	})
}
