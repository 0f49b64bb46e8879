package text

import (
	"regexp"
	"strings"
)

// Message is a text in both languages. Placeholders are names in braces:
// "{namespace}". A word that depends on a number is written "{runs:run|runs}": the
// first form is used if {runs} is 1. Only this package creates messages.
type Message struct{ en, zh string }

// message returns a Message. It has no side effects, so that the compiler can
// evaluate its calls.
func message(en, zh string) Message { return Message{en: en, zh: zh} }

// Say returns m in the language l, with its placeholders replaced. The arguments
// are pairs of name and value. Braces in values have no meaning.
//
//	English.Say(CountDone, "number", "3") // "3 done"
func (l Lang) Say(m Message, pairs ...string) string {
	sentence := m.en
	if l == Chinese {
		sentence = m.zh
	}
	if len(pairs) == 0 {
		return sentence
	}

	sentence = applyPlurals(sentence, pairs)
	replacements := make([]string, len(pairs))
	for i, part := range pairs {
		if isName := i%2 == 0; isName {
			part = "{" + part + "}"
		}
		replacements[i] = part
	}
	return strings.NewReplacer(replacements...).Replace(sentence)
}

// counted matches a placeholder with a singular and a plural: "{runs:run|runs}".
var counted = regexp.MustCompile(`\{([a-z]+):([^{}|]*)\|([^{}|]*)\}`)

// applyPlurals replaces counted words by the form for their number.
func applyPlurals(sentence string, pairs []string) string {
	return counted.ReplaceAllStringFunc(sentence, func(word string) string {
		forms := counted.FindStringSubmatch(word)
		name, singular, plural := forms[1], forms[2], forms[3]
		for i := 0; i+1 < len(pairs); i += 2 {
			if pairs[i] == name && pairs[i+1] == "1" {
				return singular
			}
		}
		return plural
	})
}

// List joins the items of a list: "Pod, Node" or "Pod、Node".
func (l Lang) List(things []string) string {
	if l == Chinese {
		return strings.Join(things, "、")
	}
	return strings.Join(things, ", ")
}

// Colon returns the colon that introduces an explanation.
func (l Lang) Colon() string {
	if l == Chinese {
		return "："
	}
	return ": "
}

// Sentences joins short sentences on one line.
func (l Lang) Sentences(sentences []string) string {
	if l == Chinese {
		return strings.Join(sentences, "；")
	}
	return strings.Join(sentences, "; ")
}
