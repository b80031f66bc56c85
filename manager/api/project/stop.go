package project

import (
	"fmt"
	"time"
)

// Stop says that a stack is stopped.
type Stop struct {
	By    string
	Since time.Time
}

// Refusal is the text for a change that needs the tasks of a stopped stack.
func (s Stop) Refusal(stack string) string {
	return fmt.Sprintf(`stack %s was stopped by %s at %s: first start it with "skein stack start %[1]s"`, stack, s.By, s.Since.Format(time.RFC3339))
}

// StopProgress is how far the stop or the start of a stack has come.
type StopProgress struct {
	// Stopped is nil for a stack that runs or is starting.
	Stopped *Stop `json:",omitempty"`
	// Services has, sorted by name, each service with its state: Waiting for its turn, Running, Succeeded, or in a start Failed. In a
	// stop, Ready counts the tasks that have yet to end.
	Services []Progress
	// Warnings name the storage that a start may not bring back.
	Warnings []string `json:",omitempty"`
}
