package backup

import (
	"fmt"
	"slices"
	"time"

	"skein/manager/api/printable"
	"skein/manager/api/volume"
	"skein/runtime/shellquote"
)

// Shrink is a backup that stays in spite of the setting "keep", because the next one has shrunk sharply against it.
type Shrink struct {
	Volume         string
	Dump           bool `json:",omitempty"`
	Time           time.Time
	Files          []string
	Size, NextSize int64 // bytes
}

// IsSame reports whether both are about one backup.
func (s Shrink) IsSame(other Shrink) bool { return slices.Equal(s.Files, other.Files) }

// String says why the backup stays, and how to end that.
func (s Shrink) String() string {
	what := "backup"
	if s.Dump {
		what = "dump"
	}

	name := shellquote.Word(s.Volume)
	return fmt.Sprintf(`a %s has shrunk sharply, from %s to %s, so the one before it is kept. If that is right, run "skein backup rm --at %s %s". `+
		`Otherwise fix the cause, back up, and run "skein backup verify %[5]s"`, what, printable.Bytes(s.Size), printable.Bytes(s.NextSize), volume.ExactTime(s.Time), name)
}
