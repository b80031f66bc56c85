// This file reads env files with compose-go's parser, which has no limits of its own.

package stackfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"

	"github.com/compose-spec/compose-go/v2/dotenv"

	"skein/runtime/textfile"
)

// errEnvLimit is the kind of error of an env file that is past a limit.
var errEnvLimit = errors.New("that is past the limit for an env file")

// LockedAdvice is for a file of which IsLocked holds.
const LockedAdvice = `the file is still encrypted: run "git-crypt unlock"`

// IsLocked reports whether a file is as a clone has it before git-crypt has decrypted it.
func IsLocked(text string) bool { return strings.HasPrefix(text, "\x00GITCRYPT\x00") }

// EnvText reads an env file for the parsers, which end lines only at LF. They would take a file whose lines all end with CR for one
// variable or one comment. Among other line ends, a CR may be part of a value.
func EnvText(name string, r io.Reader) ([]byte, error) {
	text, err := textfile.Read(name, r)
	if IsLocked(string(text)) {
		return nil, fmt.Errorf("%s: %s", name, LockedAdvice)
	}
	if !bytes.Contains(bytes.TrimRight(text, "\r\n"), []byte("\n")) {
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	return text, err
}

// ParseEnv adds the variables of an env file to vars. A reference takes its value from lookup, which may be nil, or else from vars.
func ParseEnv(r io.Reader, name string, vars map[string]string, lookup func(string) (string, bool)) error {
	text, err := EnvText(name, r)
	if err != nil {
		return err
	}
	if err := checkEnvValues(name, string(text)); err != nil {
		return err
	}

	// The parser would look into vars by itself, and those values would not be counted.
	lookupOrEarlier := func(variable string) (string, bool) {
		if lookup != nil {
			if value, ok := lookup(variable); ok {
				return value, true
			}
		}
		value, ok := vars[variable]
		return value, ok
	}

	var expanded expansion
	err = parseQuietly(text, name, vars, expanded.counting(lookupOrEarlier))
	if tooLarge := expanded.check(errEnvLimit); tooLarge != nil {
		return fmt.Errorf("%s: %w", name, tooLarge)
	}
	return err
}

// parseQuietly gives an undefined $name a blank value. The parser would do that too, but log the name, which may be the rest of a password.
func parseQuietly(text []byte, name string, vars map[string]string, lookup func(string) (string, bool)) error {
	blankIfBare := func(reference string) (string, bool) {
		variable, isBare := strings.CutSuffix(reference, bareSuffix)
		value, found := lookup(variable)
		return value, found || isBare
	}
	err := dotenv.ParseWithFormat(bytes.NewReader(withBareSuffixes(text)), name, vars, blankIfBare, dotenv.DotEnv)

	// What was no reference, as in single quotes, still has its suffix.
	for key, value := range vars {
		vars[key] = strings.ReplaceAll(value, bareSuffix, "")
	}
	if err != nil {
		return envSyntaxError(name, string(text), err, lookup)
	}
	return nil
}

// checkEnvValues refuses values that would take the parser too long: it reads the rest of a line again for each default in it.
// Syntax errors are left to the parser.
func checkEnvValues(name, text string) error {
	for rest := text; ; {
		rest = strings.TrimLeftFunc(rest, unicode.IsSpace)
		if strings.HasPrefix(rest, "#") {
			_, rest, _ = strings.Cut(rest, "\n")
			continue
		}

		keyEnd := strings.IndexAny(rest, "=:\n")
		if keyEnd < 0 {
			return nil
		}
		if rest[keyEnd] == '\n' { // A name alone takes its value from the shell.
			rest = rest[keyEnd:]
			continue
		}

		value, after := cutEnvValue(rest[keyEnd+1:])
		if err := checkEnvValue(value); err != nil {
			line := 1 + strings.Count(text[:len(text)-len(rest)], "\n")
			return fmt.Errorf("%s:%d: %w", name, line, err)
		}
		rest = after
	}
}

// cutEnvValue splits a text after the value that it begins with. The value keeps its opening quote.
func cutEnvValue(text string) (value, rest string) {
	text = strings.TrimLeft(text, " \t\v\f\r\u0085\u00a0")
	isQuoted := strings.HasPrefix(text, `"`) || strings.HasPrefix(text, "'")
	if !isQuoted {
		line, rest, _ := strings.Cut(text, "\n")
		value, _, _ = strings.Cut(line, " #")
		return value, rest
	}

	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case text[0]:
			return text[:i], text[i+1:]
		}
	}
	return "", "" // The parser reports the missing quote, and expands nothing.
}

func checkEnvValue(value string) error {
	if strings.HasPrefix(value, "'") {
		return nil
	}

	value = strings.ReplaceAll(value, "$$", "") // An escaped dollar sign begins no variable.
	if nestingOfDefaults(value) > maxDepth {
		return fmt.Errorf("defaults are nested more than %d deep: %w: make them flatter", maxDepth, errEnvLimit)
	}
	if strings.Count(value, "${") > maxVariables {
		return fmt.Errorf("a value has more than %d variables: %w: split it, or put plain text in single quotes", maxVariables, errEnvLimit)
	}
	return nil
}

// nestingOfDefaults returns how many ${…} are within each other in a value.
func nestingOfDefaults(value string) (deepest int) {
	depth := 0
	for i := range len(value) {
		switch {
		case strings.HasPrefix(value[i:], "${"):
			depth++
			deepest = max(deepest, depth)
		case value[i] == '}' && depth > 0:
			depth--
		}
	}
	return deepest
}
