package volumeservice

import (
	"testing"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/record"
)

func TestWhatIsNoAddedFile(t *testing.T) {
	r := record.Container{HostConfig: &container.HostConfig{}, Volumes: []record.Volume{{Target: "/html/wp-content/"}}}
	scratchNames := []string{"log", "cache"}

	for _, test := range []struct {
		name, path        string
		isFolder, ofKafka bool
		skipped           bool
	}{
		{name: "Symfony's cache", path: "/app/var/cache", isFolder: true, skipped: true},
		{name: "Symfony's logs", path: "/app/var/log", isFolder: true, skipped: true},
		{name: "the cache of Next.js", path: "/app/.next/cache", isFolder: true, skipped: true},
		{name: "a hidden cache", path: "/home/app/.cache", isFolder: true, skipped: true},
		{name: "packages", path: "/app/node_modules", isFolder: true, skipped: true},
		{name: "a log", path: "/app/var/error.log", skipped: true},
		{name: "a pid file", path: "/app/var/server.pid", skipped: true},
		{name: "what another mount hides", path: "/html/wp-content", isFolder: true, skipped: true},
		{name: "sessions, which replicas must share", path: "/app/var/sessions", isFolder: true},
		{name: "a file that is named like a folder of logs", path: "/data/log"},
		{name: "the log of a broker", path: "/kafka/log", isFolder: true, ofKafka: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			names := scratchNames
			if test.ofKafka {
				names = nil
			}

			if got := skipsOf(r, names)(test.path, test.isFolder); got != test.skipped {
				t.Errorf("skipped: %v", got)
			}
		})
	}
}
