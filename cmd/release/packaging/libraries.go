package packaging

import (
	"fmt"
	"os"
	"os/exec"
)

// libraryLicences comes with the libraries of the web UI, and git ignores both.
const libraryLicences = "cmd/cli/ui/static/lib/LICENSES.txt"

// FetchUILibraries gets the terminal and chart libraries that the next compile embeds into the web UI.
func FetchUILibraries() error {
	for _, program := range []string{"npm", "sh"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("%s is not installed", program)
		}
	}
	_, err := Run(nil, "sh", "cmd/cli/ui/libraries/install")
	return err
}

// HasUILibraries reports whether the clone has those libraries, from this build or an earlier one.
func HasUILibraries() bool {
	_, err := os.Stat(libraryLicences)
	return err == nil
}
