// Package console has the label by which "skein run --like -it" asks a node to start a task as docker run starts a container.
package console

import (
	"fmt"
	"time"
)

// Label is a label of a container spec. The task's command starts only when a client has attached, so that its first prompt is not lost,
// and its input ends with that client's. The value is the size of the terminal. Older nodes ignore the label.
const Label = "io.skein.console"

// Patience is how long such a task waits for its client. Then it fails, and its command has not run.
const Patience = 2 * time.Minute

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
