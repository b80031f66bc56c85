package deploy

import (
	"fmt"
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
	isHolding bool
	held      []string
	unset     []string // the variables whose warnings are held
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

	line := "warning: " + printable.Text(e.Message)
	switch {
	case !l.isHolding:
		return fmt.Appendln(nil, line), nil
	case isUnset:
		l.unset = append(l.unset, name)
	default:
		l.held = append(l.held, line)
	}
	return nil, nil
}

// hold keeps the warnings for release, since a deploy prints only those that the last one has not.
func (l *loaderWarnings) hold() { l.isHolding = true }

// release returns the held warnings, with one line for all unset variables.
func (l *loaderWarnings) release() []string {
	lines := l.held
	slices.Sort(l.unset)

	switch {
	case len(l.unset) == 1:
		lines = append(lines, fmt.Sprintf("warning: "+unsetMessage, l.unset[0]))
	case len(l.unset) > 1:
		lines = append(lines, fmt.Sprintf("warning: %d variables are not set, so they are blank: %s", len(l.unset), printable.Line(strings.Join(l.unset, ", "))))
	}

	*l = loaderWarnings{seen: l.seen}
	return lines
}
