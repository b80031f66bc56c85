package dockerfile

import (
	"strings"
	"testing"
)

func TestImages(t *testing.T) {
	const stages = "FROM tools AS Make\nFROM unused AS docs\nFROM make AS test\nFROM scratch\nCOPY --from=test /a /\n"
	for _, c := range []struct{ text, target, want string }{
		{"\ufeffFROM --platform=linux/amd64 \\\r\n  base:1\r\n", "", "base:1"},
		{"ARG GIVEN=default\nFROM $GIVEN", "", "given"},
		{"ARG REPO=shop\nARG NAME=${REPO}/base\nFROM ${NAME}:${TAG:-2}", "", "shop/base:2"},
		{"FROM a${GIVEN}", "", "a"}, // it is not declared
		{"FROM a\nCOPY --from=b /x /\nCOPY x /\nRUN --mount=from=c,target=/c --mount=type=cache,target=/d true", "", "a b c"},
		{"FROM a\nFROM b\nFROM c\nCOPY --from=0 /x /", "", "c a"},
		{"FROM a AS a", "", "a"},
		{stages, "", "tools"},
		{stages, "docs", "unused"},
		{stages, "missing", ""},
		{"FROM a AS x\nCOPY --from=y / /\nFROM x AS y\nCOPY --from=7 / /", "", "a"},
		{"FORM a", "", ""},
		{"", "", ""},
	} {
		if got := strings.Join(Images([]byte(c.text), map[string]string{"GIVEN": "given"}, c.target), " "); got != c.want {
			t.Errorf("%q, target %q: %q, want %q", c.text, c.target, got, c.want)
		}
	}
}
