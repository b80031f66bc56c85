package execs

import (
	"errors"
	"strings"

	cerrdefs "github.com/containerd/errdefs"

	"skein/runtime/reason"
)

// processError is a process that could not be made, in docker's words.
type processError struct {
	text string
	err  error
}

func (p processError) Error() string { return p.text }
func (p processError) Unwrap() error { return p.err }

// Reason is the supervisor's error text without the prefixes that Docker omits.
func Reason(err error, containerID, execID string) string {
	text := strings.TrimPrefix(err.Error(), "container "+containerID+": ")
	for _, p := range []string{"start: ", "exec " + execID + ": ", "set-up: "} {
		text = strings.TrimPrefix(text, p)
	}
	return strings.TrimSuffix(text, ": "+cerrdefs.ErrInvalidArgument.Error())
}

// execCode is docker's exit code of a process that could not be executed.
func execCode(err error) int {
	code := reason.Of(err).Code
	if errors.As(err, new(processError)) && (code == reason.CommandNotFound || code == reason.NoSuchFile) {
		return 127
	}
	return 126
}
