package volume

import (
	"fmt"
	"path"
	"regexp"
	"strings"
	"time"
)

// A volume that is kept beside the one in use says in its name what it is. So it is still known after the cluster's state is lost.

const (
	maxNameLength  = 128
	nameTimeLayout = "20060102-150405"
)

var (
	spareName    = regexp.MustCompile(`^(.+)\.standby-(\d{8}-\d{6})(-\d+)?$`)
	asideName    = regexp.MustCompile(`^(.+)\.before-(\d{8}-\d{6})(-\d+)?$`)
	restoredName = regexp.MustCompile(`^(.+)\.restored-(\d{8}-\d{6})(-\d+)?$`)
)

// SpareName returns the name under which a standby copy is kept as a volume. A number above 1 tells apart those of the same second.
func SpareName(name string, snapshot time.Time, number int) string {
	return keptName(name, ".standby-", snapshot, number)
}

// AsideName returns the name under which a volume is kept when another takes its place.
func AsideName(name string, replaced time.Time, number int) string {
	return keptName(name, ".before-", replaced, number)
}

// RestoredName returns the name that restored data has until it is switched in.
func RestoredName(name string, restored time.Time, number int) string {
	return keptName(name, ".restored-", restored, number)
}

func keptName(name, word string, at time.Time, number int) string {
	suffix := word + at.UTC().Format(nameTimeLayout)
	if number > 1 {
		suffix += fmt.Sprint("-", number)
	}
	// A folder's spare lies beside it, so only the last part of its path may be shortened.
	dir, base := path.Split(name)
	return dir + strings.ToValidUTF8(base[:min(len(base), maxNameLength-len(suffix))], "") + suffix
}

// FreeName returns the first name of a kind, such as AsideName, that is not taken.
func FreeName(kind func(string, time.Time, int) string, name string, at time.Time, isTaken func(string) bool) string {
	number := 1
	for isTaken(kind(name, at, number)) {
		number++
	}
	return kind(name, at, number)
}

// ParseSpareName returns the volume and the moment of which a former standby copy is.
func ParseSpareName(name string) (of string, snapshot time.Time, ok bool) {
	return parseKeptName(spareName, name)
}

// ParseAsideName returns the former name of a volume that had to make way for another, and when it did.
func ParseAsideName(name string) (of string, renamed time.Time, ok bool) {
	return parseKeptName(asideName, name)
}

// ParseKeptName returns the volume and the time in the name of a spare of any kind.
func ParseKeptName(name string) (of string, at time.Time, ok bool) {
	for _, pattern := range []*regexp.Regexp{spareName, asideName, restoredName} {
		if of, at, ok = parseKeptName(pattern, name); ok {
			break
		}
	}
	return of, at, ok
}

func parseKeptName(pattern *regexp.Regexp, name string) (string, time.Time, bool) {
	match := pattern.FindStringSubmatch(name)
	if match == nil {
		return "", time.Time{}, false
	}
	at, err := time.Parse(nameTimeLayout, match[2])
	return match[1], at, err == nil
}
