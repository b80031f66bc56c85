package whois

import (
	"strings"

	"golang.org/x/mod/semver"

	"skein/manager/api"
)

// Product is how a client names itself in the header User-Agent, and a daemon in the header Server.
func Product(version, system string) string { return "Skein/" + version + " (" + system + ")" }

// TooOld returns the version in such a header, and reports whether it IsOldVersion. Another program is never too old.
func TooOld(product string) (version string, isTooOld bool) {
	rest, isSkein := strings.CutPrefix(product, "Skein/")
	version, _, _ = strings.Cut(rest, " ")
	return version, isSkein && IsOldVersion(version)
}

// IsOldVersion reports whether a version is before api.PreviousRelease. One that cannot be read is not, nor is a candidate of that release.
func IsOldVersion(version string) bool {
	release, previous := semver.MajorMinor("v"+version), semver.MajorMinor("v"+api.PreviousRelease)
	return release != "" && semver.Compare(release, previous) < 0
}
