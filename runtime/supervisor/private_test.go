package supervisor

import (
	"os"
	"strings"
	"testing"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"
)

// What the supervisor clones on the host shares no mount events with it.
func TestPreparedMountsArePrivate(t *testing.T) {
	e, vol := newEnv(t), t.TempDir()
	e.must(unix.Mount("test", vol, "tmpfs", 0, ""))
	defer func() { e.must(unix.Unmount(vol, unix.MNT_DETACH)) }()
	e.must(unix.Mount("", vol, "", unix.MS_SHARED, ""))
	e.must(os.Mkdir(vol+"/sub", 0o755))
	c := e.config("private", "read", "/proc/self/mountinfo")
	c.Spec.Mounts = append(c.Spec.Mounts, specs.Mount{Destination: "/m", Type: "bind", Source: vol, Options: []string{"rbind", "rprivate"}})
	c.Subpaths = map[string]string{"/m": "sub"}
	if x, out := e.run(c); x.Code != 0 || !strings.Contains(out, " /m ") || strings.Contains(out, "shared:") {
		t.Errorf("exit %+v with these mounts:\n%s", x, out)
	}
}
