package cli

import (
	"regexp"
	"strconv"
	"strings"

	"skein/manager/api/redact"
)

// hideQuotedValues takes credentials out of the errors of the libraries that read Compose and env files. They quote the value that they
// cannot read, as a password with a $ or a quote in it, and give it only as text.
func hideQuotedValues(text string) string {
	named := regexp.MustCompile(`(?s)(invalid interpolation format for \S*?([^.\s]+)(?:: |\.\nYou may need[^\n]*\n))("(?:[^"\\]|\\.)*"|.*?)(; you may need|\nstack \S+ was not deployed|$)`)
	m := named.FindStringSubmatchIndex(text)
	if m != nil {
		name, value := text[m[4]:m[5]], text[m[6]:m[7]]
		plain, err := strconv.Unquote(value)
		if err != nil {
			plain = value
		}
		hidden := redact.Field("Env."+name, plain)
		if hidden != plain {
			text = text[:m[6]] + hidden + text[m[7]:]
		}
	}

	// Docker's parser of env files quotes a line without a name, or lists its bytes.
	text = regexp.MustCompile(`(no variable name on line |invalid utf8 bytes at line \d+: ).*`).ReplaceAllString(text, "${1}"+redact.Hidden)
	text = regexp.MustCompile(`variable '.*' contains whitespaces`).ReplaceAllString(text, "a name has spaces: write each line as NAME=VALUE")
	if !strings.Contains(text, "failed to read ") {
		return text
	}

	// The loader parses label files and the env files of includes by itself.
	text = regexp.MustCompile(`unexpected character ".*" in variable name .*`).ReplaceAllString(text, "the line is not NAME=VALUE")
	text = regexp.MustCompile(`(unterminated quoted value ).*`).ReplaceAllString(text, "${1}"+redact.Hidden)
	return regexp.MustCompile(`(Invalid template: ).*`).ReplaceAllString(text, "${1}"+redact.Hidden+": put a value that has $${ in single quotes")
}
