package cli

import (
	"strings"
	"testing"
)

func TestWrongNumberOfArguments(t *testing.T) {
	for _, tc := range []struct{ name, words, want string }{
		{"all are missing", "volume grow", "'skein volume grow' needs VOLUME and SIZE."},
		{"the last is missing", "volume grow data", "needs SIZE."},
		{"optional ones are not named", "volume mv data", "needs NODE."},
		{"a flag's value is no argument", "swarm restore", "needs BACKUP."},
		{"alternatives", "build", "needs PATH|URL|-."},
		{"optional only with a flag", "volume adopt data", "needs another argument."},
		{"too many", "volume grow a b c", "got 3 arguments, but takes only 2."},
		{"none is taken", "user whoami a", "takes no arguments."},
		{"Docker's message stays", "stack rm", "requires at least 1 argument"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			code, text := runWords(tc.words)
			if code != 1 || !strings.Contains(text, tc.want+"\n\nUsage:  skein ") {
				t.Errorf("exit code %d, want 1 and %q with the usage: %s", code, tc.want, text)
			}
		})
	}
}
