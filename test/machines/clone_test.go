//go:build clone

// This test needs minutes of compiling before it, so it has a build tag. test/release/from-clone runs it.

package machines

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

// TestInstalledFromClone gives the laptop what "go run ./cmd/install" has left in a home directory, and no more.
func TestInstalledFromClone(t *testing.T) {
	home := os.Getenv("SKEIN_TEST_INSTALLED_HOME")
	if home == "" {
		t.Fatal("needs SKEIN_TEST_INSTALLED_HOME: run test/release/from-clone")
	}
	r := newRig(t)
	r.copyToAnn(home, ".local/bin/skein")
	releaseFiles, err := os.ReadDir(filepath.Join(home, ".docker/skein/release"))
	r.check(err)
	for _, file := range releaseFiles {
		r.copyToAnn(home, ".docker/skein/release/"+file.Name())
	}
	r.laptop.must("chown -R ann /home/ann")
	version := r.ann("skein --version | cut -d' ' -f3", true)
	a := r.boot("a", "203.0.113.1")

	otherProcessor := map[string]string{"amd64": "aarch64", "arm64": "x86_64"}[runtime.GOARCH]
	a.must(`printf '#!/bin/sh\n[ "$1" != -m ] || exec echo ` + otherProcessor + `\nexec /usr/bin/uname "$@"\n' | install /dev/stdin /usr/local/bin/uname`)
	r.ann("skein machine add -y root@a", false, "go run ./cmd/install -arch amd64,arm64")
	a.must("rm /usr/local/bin/uname; ! command -v skein")

	r.ann("skein machine add -y root@a", true, version)
	a.must("systemctl is-enabled skein; skein daemon unit | diff - /usr/lib/systemd/system/skein.service")
	a.must("cd /usr/lib; ls systemd/network/00-skein.{link,network} NetworkManager/conf.d/90-skein.conf sysctl.d/90-skein.conf")

	// The installation can be upgraded to a release, and back to the laptop's own build.
	released, err := versionOfBinary(filepath.Join(r.release, "skein"))
	r.check(err)
	for _, upgrade := range []struct{ release, version string }{{releaseURL, released}, {".docker/skein/release", version}} {
		r.ann("skein upgrade --monitor 2s "+upgrade.release, true)
		if runs := a.must("skein info --format '{{.ServerVersion}}' | sed 's/.*+skein.//'"); runs != upgrade.version {
			t.Errorf("the machine runs version %s, want %s", runs, upgrade.version)
		}
	}
}

func (r *rig) copyToAnn(home, name string) {
	r.laptop.put(filepath.Join(home, name), "/home/ann/"+name)
}
