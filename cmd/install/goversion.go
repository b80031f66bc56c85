package main

import (
	"fmt"
	"go/version"
	"strings"
)

// firstFixedGo has the first version without known flaws of each Go series that can build Skein, oldest first.
// docs/SECURITY.md describes the flaws.
var firstFixedGo = []string{"go1.26.10", "go1.27.3"}

// flawedGoWarning returns a warning for the output of "go env GOVERSION", or "" if no flaw of that version is known.
func flawedGoWarning(goVersion string) string {
	// Distributions add words of their own, as in "go1.26.8 (Red Hat 1.26.8-1.el9)".
	goVersion, _, _ = strings.Cut(goVersion, " ")
	recommended := firstFixedGo[len(firstFixedGo)-1]

	for _, fixed := range firstFixedGo {
		isSameSeries := version.Lang(goVersion) == version.Lang(fixed)
		if isSameSeries && version.Compare(goVersion, fixed) < 0 {
			return fmt.Sprintf("Warning: %s has known security flaws in its HTTP and TLS code, which every visitor of your apps can reach.\n"+
				"To build Skein without them, run this command again with GOTOOLCHAIN=%s in the environment.\n", goVersion, recommended)
		}
	}
	return ""
}
