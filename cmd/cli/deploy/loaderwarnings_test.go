package deploy

import (
	"os"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/template"
	"github.com/sirupsen/logrus"

	"skein/cmd/cli/stack"
)

// The test uses the real library, so that it fails if that rewords its message.
func TestUnsetVariablesShareALine(t *testing.T) {
	defer logrus.SetOutput(logrus.StandardLogger().Out)
	defer logrus.SetFormatter(logrus.StandardLogger().Formatter)

	for _, c := range []struct{ name, text, want string }{
		{"none", "${A:-1}", ""},
		{"one", "$A $A", "warning: The \"A\" variable is not set. Defaulting to a blank string.\n"},
		{"several", "$B ${D:-$C} $A $B", "warning: 3 variables are not set, so they are blank: A, B, C\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var out strings.Builder
			warnings := &loaderWarnings{}
			logrus.SetOutput(&out)
			logrus.SetFormatter(warnings)

			warnings.hold()
			_, err := template.Substitute(c.text, func(string) (string, bool) { return "", false })
			for _, line := range warnings.release() {
				out.WriteString(line + "\n")
			}

			if err != nil || out.String() != c.want {
				t.Errorf("got %q, %v, want %q", &out, err, c.want)
			}
		})
	}
}

func TestTheRestOfAPasswordIsNotLogged(t *testing.T) {
	defer logrus.SetOutput(logrus.StandardLogger().Out)
	defer logrus.SetFormatter(logrus.StandardLogger().Formatter)
	var out strings.Builder
	logrus.SetOutput(&out)
	logrus.SetFormatter(&loaderWarnings{})

	// The loader parses the env file of an include by itself.
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"a.yml": "include: [{path: b.yml, env_file: b.env}]", "b.yml": "services: {web: {image: a}}",
		".env": "PASSWORD=Xk9$mQ2v\nDIR=${BRACED}", "b.env": "KEY=a$rest",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	source, err := stack.Open(stack.Input{Files: []string{"a.yml"}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := source.ReadCompose(t.Context(), "shop"); err != nil {
		t.Fatal(err)
	}

	if want := "warning: The \"BRACED\" variable is not set. Defaulting to a blank string.\n"; out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}
