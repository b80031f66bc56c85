package engine

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"

	"skein/manager/api/endpoint"
)

func TestVolumeBackup(t *testing.T) {
	b := newBench(t)
	id := b.run("db", container.HostConfig{Binds: []string{"data:/data"}})
	dir := b.e.volumes.Path("data")
	if err := os.Chmod(dir, 0o710); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "file"), []byte("precious"), 0o640); err != nil {
		t.Fatal(err)
	}
	if err := os.Link(filepath.Join(dir, "file"), filepath.Join(dir, "link")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "sparse"), []byte("begin"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(filepath.Join(dir, "sparse"), 64<<20); err != nil {
		t.Fatal(err)
	}
	var whole bytes.Buffer
	if err := b.e.Volumes.SaveVolume(t.Context(), "data", true, &whole); err != nil {
		t.Fatal(err)
	}
	b.sup.mu.Lock()
	calls := strings.Join(b.sup.calls, " ")
	b.sup.mu.Unlock()
	if !strings.HasSuffix(calls, "pause resume") || b.record(id).State.Status != container.StateRunning {
		t.Errorf("the container was not paused, or is still: %s", calls)
	}
	if _, err := b.e.Volumes.RestoreVolume(t.Context(), "copy", endpoint.RestoreOptions{}, bytes.NewReader(whole.Bytes())); err != nil {
		t.Fatal(err)
	}
	got := b.e.volumes.Path("copy")
	text, err := os.ReadFile(filepath.Join(got, "link"))
	if err != nil || string(text) != "precious" {
		t.Errorf("file: %q, %v", text, err)
	}
	st, err := os.Stat(got)
	if err != nil || st.Mode().Perm() != 0o710 {
		t.Errorf("mode of the volume: %v, %v", st.Mode(), err)
	}
	if st, err = os.Stat(filepath.Join(got, "file")); err != nil || st.Sys().(*syscall.Stat_t).Nlink != 2 || st.Mode().Perm() != 0o640 {
		t.Errorf("hard link: %+v, %v", st.Sys(), err)
	}

	if st, err = os.Stat(filepath.Join(got, "sparse")); err != nil || st.Size() != 64<<20 || st.Sys().(*syscall.Stat_t).Blocks*512 > 1<<20 {
		t.Errorf("sparse file: %+v, %v", st.Sys(), err)
	}

	if _, err := b.e.Volumes.RestoreVolume(t.Context(), "data", endpoint.RestoreOptions{}, bytes.NewReader(whole.Bytes())); !cerrdefs.IsConflict(err) {
		t.Errorf("into a volume with files: %v", err)
	}
	for name, bad := range map[string][]byte{"cut": whole.Bytes()[:whole.Len()/2], "text": []byte("no backup")} {
		if _, err := b.e.Volumes.RestoreVolume(t.Context(), name, endpoint.RestoreOptions{}, bytes.NewReader(bad)); err == nil {
			t.Errorf("%s: no error", name)
		}
		if v, err := b.e.volumes.Get(name); !cerrdefs.IsNotFound(err) {
			t.Errorf("%s: %+v, %v is left", name, v, err)
		}
	}

	replace := endpoint.RestoreOptions{Replace: true}
	if _, err := b.e.Volumes.RestoreVolume(t.Context(), "data", replace, bytes.NewReader(whole.Bytes())); !cerrdefs.IsConflict(err) {
		t.Errorf("replace under a container: %v", err)
	}
	if err := os.WriteFile(filepath.Join(got, "newer"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if aside, err := b.e.Volumes.RestoreVolume(t.Context(), "copy", replace, bytes.NewReader(whole.Bytes()[:whole.Len()/2])); err == nil || aside != "" {
		t.Errorf("replace by half an archive: %q, %v", aside, err)
	}
	aside, err := b.e.Volumes.RestoreVolume(t.Context(), "copy", replace, bytes.NewReader(whole.Bytes()))
	_, kept := os.Stat(filepath.Join(b.e.volumes.Path(aside), "newer"))
	if _, stays := os.Stat(filepath.Join(got, "newer")); err != nil || kept != nil || stays == nil {
		t.Errorf("replace: %v; in %q: %v; in the volume: %v", err, aside, kept, stays)
	}
}
