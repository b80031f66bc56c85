package volume

import (
	"fmt"
	"regexp"
	"time"
)

// A volume that is kept beside the one in use says in its name what it is. So it is still known after the cluster's state is lost.

const (
	maxNameLength  = 128
	nameTimeLayout = "20060102-150405"
)

var (
	spareName = regexp.MustCompile(`^(.+)\.standby-(\d{8}-\d{6})(-\d+)?$`)
	asideName = regexp.MustCompile(`^(.+)\.before-(\d{8}-\d{6})(-\d+)?$`)
)

// SpareName returns the name under which a standby copy is kept as a volume. A number above 1 tells apart those of the same second.
func SpareName(name string, snapshot time.Time, number int) string {
	suffix := ".standby-" + snapshot.UTC().Format(nameTimeLayout)
	if number > 1 {
		suffix += fmt.Sprint("-", number)
	}
	return name[:min(len(name), maxNameLength-len(suffix))] + suffix
}

// ParseSpareName returns the volume and the moment of which a former standby copy is.
func ParseSpareName(name string) (of string, snapshot time.Time, ok bool) {
	return parseKeptName(spareName, name)
}

// ParseAsideName returns the former name of a volume that had to make way for another, and when it did.
func ParseAsideName(name string) (of string, renamed time.Time, ok bool) {
	return parseKeptName(asideName, name)
}

// ParseKeptName is ParseSpareName or ParseAsideName, whichever fits.
func ParseKeptName(name string) (of string, at time.Time, ok bool) {
	if of, at, ok = ParseSpareName(name); ok {
		return of, at, true
	}
	return ParseAsideName(name)
}

func parseKeptName(pattern *regexp.Regexp, name string) (string, time.Time, bool) {
	match := pattern.FindStringSubmatch(name)
	if match == nil {
		return "", time.Time{}, false
	}
	at, err := time.Parse(nameTimeLayout, match[2])
	return match[1], at, err == nil
}
