package daemon

import (
	"os"
	"path/filepath"
	"testing"
)

func TestDockerSocket(t *testing.T) {
	dir := t.TempDir()
	link, first, second := filepath.Join(dir, "docker.sock"), filepath.Join(dir, "first"), filepath.Join(dir, "second")
	leadsTo := func(want string, err error) {
		t.Helper()
		if got, _ := os.Readlink(link); got != want || err != nil {
			t.Fatalf("the link leads to %q, want %q: %v", got, want, err)
		}
	}
	leadsTo(first, offerDockerSocket(Config{Socket: first, DockerSocket: link}))
	leadsTo(first, offerDockerSocket(Config{Socket: second, DockerSocket: link}))
	leadsTo(first, removeLink(link, second))
	leadsTo("", removeLink(link, first))
	for _, c := range []Config{{Socket: first}, {Socket: defaultSocket, DockerSocket: "none"}} {
		if got := c.dockerLink(); got != "" {
			t.Errorf("socket %s, --docker-socket %q: a link at %s", c.Socket, c.DockerSocket, got)
		}
	}
}
