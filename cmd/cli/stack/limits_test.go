package stack

import (
	"fmt"
	"strings"
	"testing"
)

func TestLimitsOfAFile(t *testing.T) {
	const start = "services: {a: {image: a}}\n"
	nested := func(n int) string { return start + "x-a: " + strings.Repeat("{a: ", n) + "1" + strings.Repeat("}", n) }
	aliases := start + "x-0: &a0 [1]\n"
	for i := range 100 {
		aliases += fmt.Sprintf("x-%d: &a%[1]d [*a%d]\n", i+1, i)
	}
	for name, c := range map[string]struct{ text, want string }{
		"at the limit":    {nested(99), `"shop_a"`},
		"past it":         {nested(100), "a.yml:1: maps and lists are nested more than 100 deep"},
		"far past it":     {nested(9000), "a.yml:2: maps and lists"},
		"by aliases":      {aliases, "a.yml:102: maps and lists"},
		"second document": {start + "---\n" + nested(9000), "a.yml:4: maps and lists"},
		"included":        {"include: [b.yml]", "b.yml:2: maps and lists"},
		"extended":        {"services: {b: {extends: {file: b.yml, service: a}}}", "b.yml:2: maps and lists"},
		"variables":       {start + "x-a: a" + strings.Repeat("${A:-", 1001), "a.yml:2: a value has more than 1000 variables"},
	} {
		t.Run(name, func(t *testing.T) {
			inDir(t, "a.yml", c.text, "b.yml", nested(9000))
			for _, reader := range []string{readerCompose, readerDocker} {
				contains(t, outcome(t, testCluster(), "shop", Input{Reader: reader}), c.want)
			}
		})
	}
}
