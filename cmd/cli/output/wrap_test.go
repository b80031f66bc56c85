package output

import "testing"

func TestWrap(t *testing.T) {
	for _, c := range []struct {
		name, text string
		width      int
		want       string
	}{
		{"no terminal", "one two", 0, "one two"},
		{"each line by itself", "one two three\nfour\n", 9, "one two\n    three\nfour\n"},
		{"a command stays whole", "Now see: skein why shop", 20, "Now see:\n    skein why shop"},
		{"a command that is too long", "skein why shop", 11, "skein why \\\n    shop"},
		{"a quoted argument", "skein env set 'A=b c d'", 21, "skein env set \\\n    'A=b c d'"},
		{"double quotes", `skein env set "A=b c d"`, 21, "skein env set \\\n    \"A=b c d\""},
		{"a command in quotes", `"skein why shop".`, 13, "\"skein why \\\n    shop\"."},
		{"a flag stays with its value", "skein adopt --spare old pg", 22, "skein adopt \\\n    --spare old pg"},
		{"a flag with a long value", "skein --spare 0123456789", 16, "skein --spare \\\n    0123456789"},
		{"two commands", "Undo: skein adopt a && skein adopt b", 24, "Undo: skein adopt a && \\\n    skein adopt b"},
		{"a word that is too long", "unbreakable", 5, "unbreakable"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := Wrap(c.text, c.width); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
