package hook

import (
	"io"
	"os"
	"strings"
	"testing"
)

func TestResultPipe_deliversWhatIsWrittenJustBeforeItCloses(t *testing.T) {
	for i := range 50 {
		var got strings.Builder
		p, err := openResultPipe(func(r io.Reader) { _, _ = io.Copy(&got, r) })
		if err != nil {
			t.Fatal(err)
		}
		client, err := os.OpenFile(p.path, os.O_WRONLY, 0)
		if err != nil {
			p.close()
			t.Fatal(err)
		}

		_, err = client.WriteString("{}")
		if staysOpen := i == 0; !staysOpen {
			client.Close()
		}
		p.close()
		client.Close()
		if err != nil || got.String() != "{}" {
			t.Fatalf("round %d: read %q, %v; want the answer", i, &got, err)
		}
	}
}
