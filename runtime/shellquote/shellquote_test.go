package shellquote

import (
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"
)

func TestWord(t *testing.T) {
	tests := []struct{ name, text, want string }{
		{"name", "shop_data", "shop_data"},
		{"grant", "path-ro:/srv/media", "path-ro:/srv/media"},
		{"login", "root@a.example.com", "root@a.example.com"},
		{"label", "zone=a,b", "zone=a,b"},
		{"empty", "", "''"},
		{"space", "/a/my pics", "'/a/my pics'"},
		{"wildcard", "*.example.com", "'*.example.com'"},
		{"history expansion", "a!b", "'a!b'"},
		{"zsh's path expansion", "=ls", "'=ls'"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := Word(test.text); got != test.want {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}

// sampleTexts returns every byte that an argument can hold, and seeded mixtures of a shell's syntax.
func sampleTexts() (texts []string) {
	for b := 1; b < 256; b++ {
		single := string([]byte{byte(b)})
		texts = append(texts, single, "a"+single+"b")
	}

	pieces := append(strings.Split("ab=:,@-'\"\\ \t\n*?~#!;&|()$é", ""), "$(echo x)", "`echo x`", "${PATH}", "{a,b}", "[a-z]")
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		var text strings.Builder
		for range random.IntN(8) {
			text.WriteString(pieces[random.IntN(len(pieces))])
		}
		texts = append(texts, text.String())
	}
	return texts
}

func TestShellsReadBackEveryWord(t *testing.T) {
	texts := sampleTexts()
	for _, shell := range []string{"sh", "bash"} {
		t.Run(shell, func(t *testing.T) {
			cmd := exec.Command(shell)
			cmd.Dir = t.TempDir()
			// The file gives wildcards something to match.
			cmd.Stdin = strings.NewReader(`: >a; printf '%s\0' ` + Words(texts))
			out, err := cmd.Output()
			if err != nil {
				t.Fatal(err)
			}

			got := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
			if len(got) != len(texts) {
				t.Fatalf("got %d arguments, want %d", len(got), len(texts))
			}
			for i, text := range texts {
				if got[i] != text {
					t.Errorf("%q was read as %q", text, got[i])
				}
			}
		})
	}
}
