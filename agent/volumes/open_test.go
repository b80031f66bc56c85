package volumes

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
)

// TestOpen starts a store over what people and crashes leave among the volumes. Nothing of theirs may go.
func TestOpen(t *testing.T) {
	for _, c := range []struct {
		name    string
		files   map[string]string // an empty name is a directory
		volumes string            // names, and their labels
		log     string
	}{
		{"copied from Docker", map[string]string{"pgdata/_data/PG_VERSION": "17", "metadata.db": "bolt"}, "pgdata", "adopted a directory as a volume\" volume=pgdata"},
		{"Docker's file", map[string]string{"metadata.db": "bolt"}, "", "metadata.db"},
		{"NFS volume of Docker", map[string]string{"nfs/_data/": "", "nfs/opts.json": `{"MountType":"nfs","MountOpts":"addr=10.0.0.1","MountDevice":":/a"}`}, "nfs", "volume=nfs"},
		{"volume of Docker without its device", map[string]string{"nfs/_data/": "", "nfs/opts.json": `{"MountType":"nfs"}`}, "", "opts.json"},
		{"root of a disk", map[string]string{"lost+found/": ""}, "", "lost+found"},
		{"not a volume", map[string]string{"backup/dump.sql": "x"}, "", "backup"},
		{"copied volume", map[string]string{"a1/_data/f": "x", "a1/volume.json": `{"Name":"a1","Labels":{"k":"v"}}`, "a2/_data/f": "x", "a2/volume.json": `{"Name":"a1","Labels":{"k":"v"},"Anonymous":true}`},
			"a1 k=v, a2 k=v", `record is of volume \"a1\""`},
		{"damaged record", map[string]string{"db/_data/f": "x", "db/volume.json": "{\x00"}, "db", "damaged"},
		{"empty record", map[string]string{"db/_data/f": "x", "db/volume.json": ""}, "db", "damaged"},
		{"of a newer version", map[string]string{"db/_data/f": "x", "db/volume.json": `{"Name":"db","Format":3}`}, "", "newer version of Skein (format 3"},
		{"made half by an earlier version", map[string]string{"db/_data/": "", "db/.tmp-123": "{"}, "db", "volume=db"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			for f, text := range c.files {
				write(t, filepath.Join(dir, f), text, strings.HasSuffix(f, "/"))
			}
			var log bytes.Buffer
			for _, start := range []string{"first", "second"} {
				s, err := New(dir, slog.New(slog.NewTextHandler(&log, nil)))
				if err != nil {
					t.Fatal(err)
				}
				s.DeleteLeft(t.Context())
				if got := describe(s); got != c.volumes {
					t.Errorf("%s start: volumes %q, want %q", start, got, c.volumes)
				}
			}
			if !strings.Contains(log.String(), c.log) {
				t.Errorf("the log lacks %q:\n%s", c.log, &log)
			}
			for f, text := range c.files {
				if strings.HasSuffix(f, recordFile) {
					continue
				}
				if b, err := os.ReadFile(filepath.Join(dir, f)); !strings.HasSuffix(f, "/") && (err != nil || string(b) != text) {
					t.Errorf("%s: %q %v, want %q", f, b, err, text)
				} else if _, err := os.Stat(filepath.Join(dir, f)); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

// TestDeleteLeft: what a removal or a creation that was cut short left behind goes at the next start.
func TestDeleteLeft(t *testing.T) {
	dir := t.TempDir()
	s, err := New(dir, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.Create(Volume{Name: "db"}); err != nil {
		t.Fatal(err)
	}
	write(t, s.Path("db")+"/f", "x", false)
	if _, err := s.Remove("db"); err != nil { // and the daemon dies before it deletes the data
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, mark+"new-1", dataDir), "", true)
	if s, err = New(dir, slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	if got := describe(s); got != "" {
		t.Errorf("volumes %q, want none", got)
	}
	s.DeleteLeft(t.Context())
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("left: %v %v", left, err)
	}
}

// TestCreateOverDirectory: a directory put there while the daemon runs becomes the volume, if it is one.
func TestCreateOverDirectory(t *testing.T) {
	dir := t.TempDir()
	s, err := New(dir, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, "restored/_data/f"), "x", false)
	write(t, filepath.Join(dir, "backup/dump.sql"), "x", false)
	write(t, filepath.Join(dir, "empty"), "", true)
	write(t, filepath.Join(dir, "file"), "x", false)
	for _, name := range []string{"restored", "empty"} {
		if _, created, err := s.Create(Volume{Name: name}); err != nil || !created {
			t.Errorf("create %s: %v %v", name, created, err)
		}
	}
	write(t, filepath.Join(dir, "newer/_data/f"), "x", false)
	write(t, filepath.Join(dir, "newer", recordFile), `{"Name":"newer","Format":3}`, false)
	if _, _, err := s.Create(Volume{Name: "newer"}); !errdefs.IsConflict(err) || !strings.Contains(err.Error(), "format 3") {
		t.Errorf("create over a volume of a newer version: %v, want a conflict", err)
	}
	for _, name := range []string{"backup", "file"} {
		if _, _, err := s.Create(Volume{Name: name}); !errdefs.IsConflict(err) || !strings.Contains(err.Error(), "move it away") {
			t.Errorf("create %s: %v, want a conflict", name, err)
		}
	}
	if s.Size("restored") != 1 {
		t.Error("the restored data is gone")
	}
	if list, err := os.ReadDir(dir); err != nil || len(list) != 5 {
		t.Errorf("in the directory: %v %v", list, err)
	}
}

func write(t *testing.T, path, text string, directory bool) {
	t.Helper()
	dir := filepath.Dir(path)
	if directory {
		dir = path
	}
	err := os.MkdirAll(dir, 0o755)
	if err == nil && !directory {
		err = os.WriteFile(path, []byte(text), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func describe(s *Store) string {
	var out []string
	for _, v := range s.List() {
		d := v.Name
		for k, l := range v.Labels {
			d += " " + k + "=" + l
		}
		out = append(out, d)
	}
	return strings.Join(out, ", ")
}
