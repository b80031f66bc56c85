// Package reason says to programs what a message says to people: a code with fields. A task's status, an update's status and errors
// carry one beside their text, so that the text can be reworded. It imports nothing of Skein, so that every part may use it.
package reason

import (
	"encoding/json"
	"errors"
	"syscall"
)

// Code is a kind of cause. Its values are stored and sent to other versions: add codes, and never change one.
type Code string

// Reason is a code with the fields that its comment in codes.go names. The zero value says that there is nothing to explain.
// The fields may come from another node: treat them as foreign text.
type Reason struct {
	Code   Code
	Name   string `json:",omitempty"`
	Volume string `json:",omitempty"`
	Node   string `json:",omitempty"` // a host name
	Other  string `json:",omitempty"` // a second host name
	// Cause is set for a task that its node or an operator has ended. Read it with the Cause method of the task or its report.
	Cause Cause `json:",omitempty"`
	// Check is set for a running task that fails its health check, whatever else Code says of it.
	Check Check `json:",omitempty"`
}

// Check says how the health check of a running task goes. Its values are stored and sent to other versions.
type Check string

// The states of a health check.
const (
	CheckPassing   Check = ""
	CheckFailing   Check = "failing"   // the last probe failed, and retries are left
	CheckUnhealthy Check = "unhealthy" // no retry is left
)

// Cause says who ended a task. Its values are stored and sent to other versions.
type Cause string

// Only what the app has caused counts against a version.
const (
	ByApp      Cause = "app"      // it exited, ran out of memory, failed its health check, or could not be started
	ByNode     Cause = "node"     // its machine was shut down, lost power or lost track of it
	ByOperator Cause = "operator" // a person stopped its container, or asked for a drain, an update or fewer replicas
)

// Encode returns the form in which a reason is stored and sent; "" for the zero value.
func (r Reason) Encode() string {
	if r == (Reason{}) {
		return ""
	}
	b, _ := json.Marshal(r) // only strings
	return string(b)
}

// Decode reads what Encode wrote. What it cannot read is Other.
func Decode(encoded string) (r Reason) {
	if encoded != "" && (json.Unmarshal([]byte(encoded), &r) != nil || r.Code == "") {
		return Reason{Code: Other}
	}
	return r
}

// Mark returns err with the reason. Its text and kind stay, and nil stays nil.
func (r Reason) Mark(err error) error {
	if err == nil || r.Code == "" {
		return err
	}
	return marked{err, r}
}

// Mark returns err with a reason that has no fields.
func (c Code) Mark(err error) error { return Reason{Code: c}.Mark(err) }

// About returns the reason with this code and Name.
func (c Code) About(name string) Reason { return Reason{Code: c, Name: name} }

type marked struct {
	error
	reason Reason
}

func (m marked) Unwrap() error { return m.error }

// Of returns the reason of an error: the outermost mark, else what its errno says, else the zero value.
func Of(err error) Reason {
	m, ok := errors.AsType[marked](err)
	switch {
	case ok:
		return m.reason
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return Reason{Code: DiskFull}
	case errors.Is(err, syscall.ENOENT):
		return Reason{Code: NoSuchFile}
	}
	return Reason{}
}

// Is reports whether an error has the code.
func Is(err error, c Code) bool { return Of(err).Code == c }
