// Package console has what "skein run --like" and a node agree on: the labels that make a task wait for its client, and the receipt for
// its output.
package console

import (
	"fmt"
	"time"
)

// Label is a label of a container spec. The task's command starts only when a client has attached, so that its first prompt is not lost,
// and its input ends with that client's. The value is the size of the terminal.
const Label = "io.skein.console"

// Patience is how long such a task waits for its client. Then it fails, and its command has not run.
const Patience = 2 * time.Minute

// ReaderLabel takes the place of Label for a command without input or terminal. Its task waits for ReaderPatience, and then runs without
// a client.
const ReaderLabel = "io.skein.console.reader"

// ReaderPatience outlasts an election, during which a client cannot find its task.
const ReaderPatience = 15 * time.Second

// Value returns the label's value for a terminal. Without one both numbers are 0.
func Value(rows, columns uint) string { return fmt.Sprintf("%dx%d", rows, columns) }

// Size returns the rows and columns in a value, or zeros.
func Size(value string) [2]uint {
	var rows, columns uint16
	if _, err := fmt.Sscanf(value, "%dx%d", &rows, &columns); err != nil {
		return [2]uint{}
	}
	return [2]uint{uint(rows), uint(columns)}
}
