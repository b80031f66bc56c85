package conditions

import (
	"testing"

	"github.com/moby/sys/mountinfo"
)

func TestMountedDevice(t *testing.T) {
	mounts := []*mountinfo.Info{
		{Mountpoint: "/run", Source: "tmpfs"},
		{Mountpoint: "/", Source: "/dev/sda"},
		{Mountpoint: "/data", Source: "/dev/covered"},
		{Mountpoint: "/data", Source: "/dev/sdb"},
	}
	for dir, want := range map[string]string{
		"/var/lib/skein":        "/dev/sda",
		"/data":                 "/dev/sdb",
		"/data/subvolume/skein": "/dev/sdb",
		"/database":             "/dev/sda",
		"/run/skein":            "",
	} {
		if got := mountedDevice(mounts, dir); got != want {
			t.Errorf("%s is on %q, want %q", dir, got, want)
		}
	}
}
