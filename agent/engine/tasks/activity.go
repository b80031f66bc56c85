package tasks

import (
	"fmt"
	"path"
	"strings"

	"skein/runtime/image"
)

// Activity implements task.Controller.
func (t *controller) Activity() string {
	text, _ := t.activity.Load().(string)
	return text
}

// describePull leaves out the image's registry and digest, so that the numbers fit on a terminal's line.
func describePull(ref, hostname string, progress image.Progress) string {
	const megabyte = 1_000_000

	name, _, _ := strings.Cut(ref, "@")
	what := path.Base(name) + " on " + hostname

	switch {
	case progress.Size < megabyte:
		return "pulling " + what
	case progress.Fetched >= progress.Size:
		return "unpacking " + what
	}
	return fmt.Sprintf("pulling %s: %d of %d MB", what, progress.Fetched/megabyte, progress.Size/megabyte)
}
