package input

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"github.com/gocampus/hark/internal/testing/must"
)

func TestReadFile_obeysAByteOrderMark(t *testing.T) {
	const list = `{"apiVersion": "v1", "kind": "List", "items": [
		{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web", "annotations": {"team": "商店"}}}]}`

	for name, e := range map[string]encoding.Encoding{
		"UTF-8":          unicode.UTF8,
		"UTF-8 with BOM": unicode.UTF8BOM,
		"UTF-16LE":       unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
		"UTF-16BE":       unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	} {
		file := filepath.Join(t.TempDir(), "pods.json")
		if err := os.WriteFile(file, must.Get(e.NewEncoder().Bytes([]byte(list))), 0o600); err != nil {
			t.Fatal(err)
		}

		objects, err := readFile(file)
		if err != nil || len(objects) != 1 || objects[0].GetAnnotations()["team"] != "商店" {
			t.Errorf("%s: got %v, %v; want the pod", name, objects, err)
		}
	}
}
