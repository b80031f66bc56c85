package remote

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/printable"
	"skein/runtime/shellquote"
)

// The kinds of Error, for errors.Is. None of them proves that a machine is off.
var (
	ErrUnreachable    = errors.New("unreachable")
	ErrLoginRefused   = errors.New("login refused")
	ErrHostKeyChanged = errors.New("host key changed")
	// ErrConnectionLost leaves open whether a request that was under way has taken effect.
	ErrConnectionLost = errors.New("connection lost")
)

// Error is a failure of ssh itself, not of a command or a daemon on the machine.
type Error struct {
	Machine Machine
	Kind    error
	Detail  string // in ssh's own words
}

func (e *Error) Unwrap() error { return e.Kind }

func (e *Error) Error() string {
	switch e.Kind {
	case ErrConnectionLost:
		return fmt.Sprintf("the SSH connection to %s was lost: %s", e.Machine, e.Detail)
	case ErrHostKeyChanged:
		return fmt.Sprintf("the host key of %s has changed: %s\n  If you reinstalled the machine, remove its old key with ssh-keygen -R. If not, another machine answers at its address", e.Machine, e.Detail)
	case ErrLoginRefused:
		return fmt.Sprintf("cannot log in to %s: %s\n  Make \"ssh %s\" work first: accept its host key, and add your key there with ssh-copy-id", e.Machine, e.Detail, shellquote.Word(fmt.Sprintf("ssh://%s", e.Machine)))
	}
	return fmt.Sprintf("cannot reach %s: %s\n  Make \"ssh %s\" work first: check the address, and that the machine is on", e.Machine, e.Detail, shellquote.Word(fmt.Sprintf("ssh://%s", e.Machine)))
}

// exitSSH is the exit code of ssh for all failures of its own.
const exitSSH = 255

// noMethodLeft is what ssh says when the server has refused all keys and passwords.
const noMethodLeft = "Permission denied ("

// loginError has to go by OpenSSH's words, which are never translated, because it has only one exit code.
func loginError(m Machine, exitCode int, output string) *Error {
	says := func(phrases ...string) bool {
		return slices.ContainsFunc(phrases, func(phrase string) bool { return strings.Contains(output, phrase) })
	}
	e := &Error{Machine: m, Kind: ErrUnreachable, Detail: lastWords(output, exitCode)}
	switch {
	case says("REMOTE HOST IDENTIFICATION HAS CHANGED"):
		e.Kind = ErrHostKeyChanged
	case says(noMethodLeft, "Host key verification failed", "Too many authentication failures", "Unable to negotiate"):
		e.Kind = ErrLoginRefused
	case exitCode >= 0 && exitCode != exitSSH: // The account's shell has ended, as nologin does.
		e.Kind = ErrLoginRefused
	}
	return e
}

// lastWords keeps three lines: behind a jump host, two more follow the cause.
func lastWords(output string, exitCode int) string {
	var lines []string
	for line := range strings.Lines(readable(output)) {
		line = strings.TrimSpace(line)
		if strings.Contains(line, noMethodLeft) {
			lines = nil // What came before is the server's banner, and single attempts.
		}
		if line != "" && !strings.HasPrefix(line, "Warning: Permanently added") {
			lines = append(lines, fmt.Sprintf("%.200s", line))
		}
	}
	if len(lines) == 0 {
		return fmt.Sprintf("ssh ended with exit code %d", exitCode)
	}
	return strings.Join(lines[max(0, len(lines)-3):], "\n  ")
}

func readable(output string) string {
	return printable.Text(strings.TrimSpace(strings.ReplaceAll(output, "\r", "")))
}

// exitError is the failure of a command on the machine.
type exitError struct {
	code   int
	stderr string
}

func (e *exitError) Error() string { return cmp.Or(e.stderr, fmt.Sprintf("exit status %d", e.code)) }
