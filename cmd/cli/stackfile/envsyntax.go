// This file words the errors of env files. The parser's own quote the line, which may have a credential.

package stackfile

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/template"
)

// envSyntaxError finds the line of the parser's error, by giving it the entries of the file one by one.
func envSyntaxError(name, text string, ofFile error, lookup func(string) (string, bool)) error {
	blankIfUnset := func(variable string) (string, bool) { // The parser would log the name.
		value, _ := lookup(variable)
		return value, true
	}

	for rest := text; rest != ""; {
		entry, after := cutEnvEntry(rest)
		err := dotenv.ParseWithFormat(strings.NewReader(entry), name, map[string]string{}, blankIfUnset, dotenv.DotEnv)
		if err != nil {
			before := text[:len(text)-len(rest)]
			return fmt.Errorf("%s:%d: %s", name, 1+strings.Count(before, "\n"), causeOfEnvError(err, before, entry))
		}
		rest = strings.TrimLeftFunc(after, unicode.IsSpace)
	}
	return fmt.Errorf("%s: %s", name, causeOfEnvError(ofFile, "", ""))
}

// cutEnvEntry splits a text after its first comment, name or assignment.
func cutEnvEntry(text string) (entry, rest string) {
	line, rest, _ := strings.Cut(text, "\n")
	keyEnd := strings.IndexAny(line, "=:")
	if keyEnd >= 0 && !strings.HasPrefix(strings.TrimSpace(line), "#") {
		_, rest = cutEnvValue(text[keyEnd+1:])
	}
	return text[:len(text)-len(rest)], rest
}

// causeOfEnvError takes the entry that has failed, and the text before it.
func causeOfEnvError(err error, before, entry string) string {
	_, isInvalid := errors.AsType[*template.InvalidTemplateError](err)
	_, isRequired := errors.AsType[*template.MissingRequiredError](err)
	lineSoFar := before[strings.LastIndex(before, "\n")+1:]

	switch {
	case strings.Contains(entry, "\x00"):
		return "the line has NUL bytes, as in UTF-16 without a byte order mark: save the file as UTF-8"
	case isInvalid:
		return "a reference to a variable is not valid: put a value that has ${ in single quotes"
	case isRequired:
		return "a variable that the value requires is not set: set it, or put a value that has ${ in single quotes"
	case strings.TrimSpace(lineSoFar) != "":
		return "text follows the closing quote: put a backslash before each quote within the value"
	case hasOpenQuote(entry):
		return "unterminated quoted value: add the closing quote"
	}
	return "the line is not NAME=VALUE: check the name and the =, and put a value of several lines in quotes"
}

func hasOpenQuote(entry string) bool {
	text := entry[strings.IndexAny(entry, "=:")+1:]
	value, _ := cutEnvValue(text)
	return value == "" && strings.IndexAny(strings.TrimSpace(text), `"'`) == 0
}
