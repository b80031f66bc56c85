package volumes

import (
	"strings"
	"testing"
	"time"
)

func TestInherits(t *testing.T) {
	pin := "@sha256:" + strings.Repeat("c", 64)
	folder := func(id, image string, created int64) string {
		return TaskFolder{ImageID: strings.Repeat(id, 64), Tag: TagOf(image), ImageCreated: time.Unix(created, 0), TaskID: "task"}.Name()
	}
	usual := folder("a", "redis:8", 100)
	untagged := strings.Repeat("a", 64) + ".task"

	for _, test := range []struct {
		name                     string
		idle, next               string
		savesNothing, shipsFiles bool
		persists                 bool
		want                     bool
	}{
		{name: "the same image", idle: usual, next: usual, shipsFiles: true, want: true},
		{name: "the same image by another tag", idle: usual, next: folder("a", "redis:8.2", 100), want: true},
		{name: "it saves nothing", idle: usual, next: usual, savesNothing: true},
		{name: "a moved tag", idle: usual, next: folder("b", "docker.io/library/redis:8"+pin, 200), want: true},
		{name: "latest", idle: folder("a", "redis", 100), next: folder("b", "redis:latest"+pin, 200), want: true},
		{name: "the same date", idle: usual, next: folder("b", "redis:8", 100), want: true},
		{name: "an older image", idle: usual, next: folder("b", "redis:8", 99)},
		{name: "the epoch", idle: usual, next: folder("b", "redis:8", 0), want: true},
		{name: "no date", idle: usual, next: folder("b", "redis:8", time.Time{}.Unix()), want: true},
		{name: "shipped files", idle: usual, next: folder("b", "redis:8", 200), shipsFiles: true},
		{name: "another tag", idle: usual, next: folder("b", "redis:7", 200)},
		{name: "it persists, with another tag", idle: usual, next: folder("b", "redis:8.2", 200), persists: true, want: true},
		{name: "it persists, with an older image", idle: usual, next: folder("b", "redis:8", 99), persists: true, want: true},
		{name: "it persists, with shipped files", idle: usual, next: folder("b", "redis:8", 200), persists: true, shipsFiles: true, want: true},
		{name: "it persists, as Valkey", idle: usual, next: folder("b", "valkey/valkey:8", 200), persists: true, want: true},
		{name: "another repository", idle: usual, next: folder("b", "valkey/valkey:8", 200)},
		{name: "digests alone", idle: folder("a", "redis"+pin, 100), next: folder("b", "redis"+pin, 200)},
		{name: "an unknown tag", idle: untagged, next: folder("b", "redis:8", 200), want: true},
		{name: "an unknown tag, then a digest", idle: untagged, next: folder("b", "redis"+pin, 200)},
	} {
		t.Run(test.name, func(t *testing.T) {
			idle, idleOK := ParseTaskFolder(test.idle)
			next, nextOK := ParseTaskFolder(test.next)
			if !idleOK || !nextOK {
				t.Fatalf("cannot read %s or %s", test.idle, test.next)
			}
			if !strings.HasPrefix(test.next, next.ImageID+".") || !strings.HasSuffix(test.next, ".task") {
				t.Errorf("0.13.0 cannot read %s", test.next)
			}

			successor := Successor{TaskFolder: next, SavesNothing: test.savesNothing, Persists: test.persists, ShipsFiles: test.shipsFiles}
			if got := successor.Inherits(idle); got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}
