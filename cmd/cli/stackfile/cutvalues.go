// This file finds the values of env files that lose a part, as the password Xk9$mQ2v does: the parser takes $mQ2v for a variable.

package stackfile

import (
	"bytes"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Cut is a key of an env file whose value has a $name without braces that nothing defines.
type Cut struct{ File, Key string }

// Cuts has the variables whose values are cut, or are made from one that is.
type Cuts map[string]Cut

// Parse is ParseEnv, and keeps c up to date with vars. ofLookup has the cut values among those of lookup.
func (c Cuts) Parse(r io.Reader, name string, vars map[string]string, lookup func(string) (string, bool), ofLookup Cuts) error {
	text, err := EnvText(name, r)
	if err != nil {
		return err
	}

	t := trial{file: name, values: map[string]string{}, outer: map[string]string{}}
	for key, value := range vars {
		t.values[key] = c.marked(key, value)
	}

	// The trial does not call lookup itself, because callers note what the file has asked for.
	recordingLookup := func(variable string) (string, bool) {
		value, found := lookup(variable)
		if found {
			t.outer[variable] = ofLookup.marked(variable, value)
		}
		return value, found
	}
	if err := ParseEnv(bytes.NewReader(text), name, vars, recordingLookup); err != nil {
		return err
	}

	clear(c)
	maps.Copy(c, t.run(text))
	return nil
}

// KeyWithUndefinedReference is for an env file that must stand alone. It returns a key that needs any variable from elsewhere, unless
// the reference says what holds without it, as ${NAME:-default} does.
func KeyWithUndefinedReference(text []byte) (key string, found bool) {
	cuts := trial{values: map[string]string{}, standsAlone: true}.run(text)
	if len(cuts) == 0 {
		return "", false
	}
	return cuts[slices.Min(slices.Collect(maps.Keys(cuts)))].Key, true
}

// The parser tells a lookup only a name. So references get a suffix that says how they are written.
const bareSuffix, optionalSuffix = "__skein_bare", "__skein_optional"

var (
	bareReference = regexp.MustCompile(`(?i)\$([_a-z][_a-z0-9]*)`)
	// optionalReference matches the start of ${NAME-x}, ${NAME:-x}, ${NAME+x} and ${NAME:+x}.
	optionalReference = regexp.MustCompile(`(\$\{\w+)(:?[-+])`)
)

func withBareSuffixes(text []byte) []byte {
	return bareReference.ReplaceAll(text, []byte("${0}"+bareSuffix))
}

// In a trial, a mark stands for each undefined variable, and so reaches all values that are made from it. No text file has a NUL.
const markStart, markMiddle, markEnd = "\x00", "\x01", "\x02"

var markPattern = regexp.MustCompile(markStart + "(.*?)" + markMiddle + "(.*?)" + markEnd)

func (c Cut) mark() string { return markStart + c.File + markMiddle + c.Key + markEnd }

func (c Cuts) marked(variable, value string) string {
	if cut, isCut := c[variable]; isCut {
		return value + cut.mark()
	}
	return value
}

// completeMarks adds a value's key to its new marks. A lookup does not know which key it is called for.
func completeMarks(key, value string) string {
	return strings.ReplaceAll(value, markMiddle+markEnd, markMiddle+key+markEnd)
}

// trial parses an env file only to find its cuts.
type trial struct {
	file        string
	values      map[string]string
	outer       map[string]string // wins over values
	standsAlone bool              // an undefined ${NAME} or a key without a value is a cut too
}

func (t trial) run(text []byte) Cuts {
	text = withBareSuffixes(text) // ParseEnv takes off only the ones that it adds itself.
	text = optionalReference.ReplaceAll(text, []byte("${1}"+optionalSuffix+"${2}"))
	_ = ParseEnv(bytes.NewReader(text), t.file, t.values, t.lookup) // The real text has the same syntax errors.

	cuts := Cuts{}
	for key, value := range t.values {
		if mark := markPattern.FindStringSubmatch(completeMarks(key, value)); mark != nil {
			cuts[key] = Cut{File: mark[1], Key: mark[2]}
		}
	}
	return cuts
}

func (t trial) lookup(reference string) (string, bool) {
	name, isBare := strings.CutSuffix(reference, bareSuffix)
	name, isOptional := strings.CutSuffix(name, optionalSuffix)
	if value, found := t.outer[name]; found {
		return value, true
	}
	if value, found := t.values[name]; found {
		return completeMarks(name, value), true
	}

	if isBare || t.standsAlone && !isOptional {
		return Cut{File: t.file}.mark(), true
	}
	return "", false
}

// bareNames has each $name of the env files that the loader parses by itself. It is global, as is the log to which the loader writes them.
var bareNames sync.Map

func noteBareNames(text []byte) {
	for _, match := range bareReference.FindAllSubmatch(text, -1) {
		bareNames.Store(string(match[1]), true)
	}
}

// MayBeRestOfValue reports whether the name of an undefined variable may be the end of a password, which no message may show.
func MayBeRestOfValue(name string) bool {
	_, found := bareNames.Load(name)
	return found
}
