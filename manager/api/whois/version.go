package whois

import (
	"strings"

	"golang.org/x/mod/semver"

	"skein/manager/api"
)

// Product is how a client names itself in the header User-Agent, and a daemon in the header Server.
func Product(version, system string) string { return "Skein/" + version + " (" + system + ")" }

// TooOld returns the version in such a header, and reports whether it is before api.PreviousRelease. Another program is not too old,
// nor is a version that cannot be read, or a candidate of the previous release.
func TooOld(product string) (version string, isTooOld bool) {
	rest, isSkein := strings.CutPrefix(product, "Skein/")
	version, _, _ = strings.Cut(rest, " ")
	if !isSkein || !semver.IsValid("v"+version) {
		return "", false
	}
	return version, semver.Compare(semver.MajorMinor("v"+version), semver.MajorMinor("v"+api.PreviousRelease)) < 0
}
