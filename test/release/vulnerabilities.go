package main

import (
	"errors"
	"os/exec"
)

// exitUnavailable is the exit code of a step that could not reach the server that it needs.
const exitUnavailable = 69

func checkVulnerabilities() step {
	return step{
		name:  "vulnerabilities",
		about: "govulncheck on all that the binary calls, in its libraries and in Go; from the source",
		// "go run" would hide the exit code.
		command: `tools=$(mktemp -d); trap 'rm -r "$tools"' EXIT; go build -o "$tools" ./test/vulncheck; "$tools/vulncheck" ./cmd/skein`,
		inputs:  []string{"docs/SECURITY.md"},
		server:  "the vulnerability database",
	}
}

// missedServer reports whether the step ended because its server could not be reached. It has neither passed nor failed then.
func (st step) missedServer(failure error) bool {
	exit, ok := errors.AsType[*exec.ExitError](failure)
	return ok && st.server != "" && exit.ExitCode() == exitUnavailable
}
