package text

import (
	"regexp"
	"strings"
)

// Message is a text in both languages. Only this package creates messages.
//
// A placeholder is a name in braces, such as "{namespace}". A word that depends
// on a number is written "{runs:run|runs}". Its first form is used if the value
// of {runs} is "1", and its second form otherwise.
type Message struct{ en, zh string }

// message returns a Message. It has no side effects, so that the compiler can
// evaluate its calls. The tests find the messages by looking for these calls in
// the source, so both arguments must be string literals.
func message(en, zh string) Message { return Message{en: en, zh: zh} }

// Say returns m in the language l, with its placeholders replaced. pairs holds
// the name of a placeholder, then its value, and so on. Say panics if a name
// has no value. Values are inserted as they are, even if they contain braces,
// and a placeholder that pairs does not name stays in the text.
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

	// Choose the plurals before the values are inserted, so that a value cannot
	// be mistaken for a counted word.
	sentence = applyPlurals(sentence, pairs)
	replacements := make([]string, len(pairs))
	for i, word := range pairs {
		if isName := i%2 == 0; isName {
			word = "{" + word + "}"
		}
		replacements[i] = word
	}
	return strings.NewReplacer(replacements...).Replace(sentence)
}

// counted matches a word that depends on a number, such as "{runs:run|runs}".
// Its groups are the name of the number, the singular and the plural.
var counted = regexp.MustCompile(`\{([a-z]+):([^{}|]*)\|([^{}|]*)\}`)

// applyPlurals replaces each counted word by its singular if pairs gives its
// number as "1", and otherwise by its plural.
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
