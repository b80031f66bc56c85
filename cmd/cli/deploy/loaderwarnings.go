package deploy

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/sirupsen/logrus"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/printable"
)

// unsetMessage is what compose-go logs. It has no other way to report such a variable, and for one within a default no way to keep quiet.
const unsetMessage = "The %q variable is not set. Defaulting to a blank string."

// loaderWarnings prints what the loaders log as plain lines, each once.
type loaderWarnings struct {
	seen      []string
	isJoining bool
	unset     []string // the variables that joinUnset holds back
}

// Format implements logrus.Formatter.
func (l *loaderWarnings) Format(e *logrus.Entry) ([]byte, error) {
	if slices.Contains(l.seen, e.Message) || strings.Contains(e.Message, "`version` is obsolete") { // docker stack deploy still reads it
		return nil, nil
	}
	l.seen = append(l.seen, e.Message)

	var name string
	_, err := fmt.Sscanf(e.Message, unsetMessage, &name)
	isUnset := err == nil
	if isUnset && stackfile.MayBeRestOfValue(name) { // Package stack names the file and the key, if the value is used.
		return nil, nil
	}
	if isUnset && l.isJoining {
		l.unset = append(l.unset, name)
		return nil, nil
	}
	return fmt.Appendln(nil, "warning:", printable.Text(e.Message)), nil
}

// joinUnset holds back the warnings of unset variables, until flush prints them in one line.
func (l *loaderWarnings) joinUnset(w io.Writer) (flush func()) {
	l.isJoining = true
	l.unset = nil

	return func() {
		l.isJoining = false
		slices.Sort(l.unset)

		switch {
		case len(l.unset) == 1:
			fmt.Fprintf(w, "warning: "+unsetMessage+"\n", l.unset[0])
		case len(l.unset) > 1:
			fmt.Fprintf(w, "warning: %d variables are not set, so they are blank: %s\n", len(l.unset), printable.Line(strings.Join(l.unset, ", ")))
		}
	}
}
