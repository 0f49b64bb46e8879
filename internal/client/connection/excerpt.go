package connection

import (
	"regexp"
	"strconv"
	"strings"
)

// maxExcerpt is the number of characters that excerpt returns.
const maxExcerpt = 160

// excerpt quotes the title of an HTML page, or the beginning of another text on
// one line. It returns "" for an empty body.
func excerpt(body []byte) string {
	if title := htmlTitle.FindSubmatch(body); title != nil {
		body = title[1]
	}

	text := strings.Join(strings.Fields(string(body)), " ")
	if text == "" {
		return ""
	}

	if runes := []rune(text); len(runes) > maxExcerpt {
		text = string(runes[:maxExcerpt]) + "…"
	}
	return strconv.Quote(text)
}

var htmlTitle = regexp.MustCompile(`(?is)<title>\s*([^\s<].*?)</title>`)
