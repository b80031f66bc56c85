package stack

import (
	"testing"

	"skein/cmd/cli/stackfile"
)

func TestUnsetVariablesShareALineByResult(t *testing.T) {
	path := []string{"services", "web", "image"}
	s := &Stack{}
	s.warnOfUnset([]unsetVariable{{"A", path, keyIsKept}, {"B", path, defaultIsTaken}, {"C", path, keyIsKept}})

	contains(t, stackfile.Format(s.missingValues), "services: warning: A, C are not set here, so the keys that use them keep", "web.image: warning: B is not set here", "!C is")
}
