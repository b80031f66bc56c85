package stackfile

import (
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/sirupsen/logrus"
)

// A value is cut exactly if it would be another once the undefined names had values.
func TestRandomCuts(t *testing.T) {
	defer logrus.SetOutput(logrus.StandardLogger().Out)
	logrus.SetOutput(io.Discard)

	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{"-", "$rest.", "$$", "$1", "$HOME/", "${HOME}", "${UNSET}", "${UNSET:-d}", "${A}", "$A.", `\`, " #"}
	line := func(key string) string {
		quote := []string{"", `"`, "'"}[random.IntN(3)]
		text := key + "=" + quote
		for range random.IntN(4) {
			text += pieces[random.IntN(len(pieces))]
		}
		return text + "." + quote + "\n"
	}
	shell := func(name string) (string, bool) { return "/home", name == "HOME" }
	withRest := func(name string) (string, bool) { return "/home", name == "HOME" || name == "rest" }

	for range 2000 {
		text := "A=a\n" + line("A") + line("B")
		values, whole, cuts := map[string]string{}, map[string]string{}, Cuts{}
		if err := cuts.Parse(strings.NewReader(text), "f", values, shell, nil); err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		if err := ParseEnv(strings.NewReader(text), "f", whole, withRest); err != nil {
			t.Fatalf("%q: %v", text, err)
		}

		for key, value := range values {
			if _, isCut := cuts[key]; isCut != (value != whole[key]) {
				t.Fatalf("%q: %s is %q of %q, and the cuts are %v", text, key, value, whole[key], cuts)
			}
		}
	}
}
