package leaks

import (
	"strings"
	"testing"
)

func TestSearchOfLargeFiles(t *testing.T) {
	const key = "a-live-key-of-production"
	production := shop(env("STRIPE_SECRET_KEY=" + key))
	padding := func(n int) string { return strings.Repeat("\x00", n) }

	for _, c := range []struct{ name, content, want string }{
		{name: "a setting", content: "key = " + key, want: "STRIPE_SECRET_KEY"},
		{name: "across two chunks", content: padding(chunkBytes+len(key)/2) + key + padding(chunkBytes), want: "STRIPE_SECRET_KEY"},
		{name: "at the end", content: padding(3*chunkBytes) + key, want: "STRIPE_SECRET_KEY"},
		{name: "a part of the key", content: key[1:]},
		{name: "the password of the stack's own database", content: "hunter2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			found, err := NewSearcher(production, nil).Search(strings.NewReader(c.content))
			if err != nil || strings.Join(found, " ") != c.want {
				t.Errorf("found %q, %v", found, err)
			}
		})
	}

	if NewSearcher(production, []string{"STRIPE_SECRET_KEY"}) != nil {
		t.Error("an allowed credential is looked for")
	}
}
