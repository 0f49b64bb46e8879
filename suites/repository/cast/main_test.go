package main

import (
	"encoding/xml"
	"io"
	"os/exec"
	"strings"
	"testing"
)

func TestDraw_keepsTextAndColours(t *testing.T) {
	lines, err := recordCommand(exec.Command("printf",
		`$ a <b>\n\033[32mAdded\033[0m \033[1;31mx&y\033[0m\n`))
	if err != nil {
		t.Fatal(err)
	}

	svg := string(renderSVG(lines))
	for _, want := range []string{
		"$ a &lt;b&gt;</text>",
		`<tspan fill="#7ee787">Added</tspan> <tspan fill="#ff7b72">x&amp;y</tspan></text>`,
		`class="p"`,
	} {
		if !strings.Contains(svg, want) {
			t.Errorf("there is no %s in\n%s", want, svg)
		}
	}

	// The picture must be well-formed XML, although the text contains < and &.
	decoder := xml.NewDecoder(strings.NewReader(svg))
	for {
		if _, err := decoder.Token(); err == io.EOF {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
}

func TestRecord_failsWithTheCommand(t *testing.T) {
	if _, err := recordCommand(exec.Command("false")); err == nil {
		t.Error("no error of a command that fails")
	}
}
