package stackfile

import (
	"strings"
	"testing"
)

func TestErrorsOfAnEnvFileShowNoText(t *testing.T) {
	for _, test := range []struct{ name, text, want string }{
		{"a quote in quotes", `PW="Zq7"Zq7!AA"`, "a.env:1: text follows the closing quote"},
		{"no equals sign", "\n# it's: 'a\nA='1\n2'\nPW Zq7!\n", "a.env:5: the line is not NAME=VALUE"},
		{"several lines", "KEY=-----BEGIN\r\nZq7+a/b\r\n", "a.env:2: the line is not NAME=VALUE"},
		{"UTF-16", "Z\x00q\x007\x00=\x00", "a.env:1: the line has NUL bytes"},
		{"an open quote", "A=a\nPW=\"Zq7\nB=b\n", "a.env:2: unterminated"},
		{"an open reference", "A=a\nPW=a${Zq7", "a.env:2: a reference"},
		{"a required variable", "A=a\nB=${A:?}\nPW=${Zq7:?Zq7}", "a.env:3: a variable that the value requires"},
	} {
		t.Run(test.name, func(t *testing.T) {
			err := ParseEnv(strings.NewReader(test.text), "a.env", map[string]string{}, nil)
			if err == nil || !strings.HasPrefix(err.Error(), test.want) || strings.Contains(err.Error(), "Zq7") {
				t.Errorf("got %v, want %s", err, test.want)
			}
		})
	}
}
