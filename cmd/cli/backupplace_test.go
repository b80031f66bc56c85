package cli_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/backup/destination/s3test"
	"skein/manager/api/endpoint"
)

// volumes is a daemon's part for the volumes "data", whose content is dataContent, and "broken", which ends early.
type volumes struct{}

var dataContent = strings.Repeat("precious ", 1000)

func (volumes) SaveVolume(_ context.Context, name string, _ bool, w io.Writer) error {
	_, err := io.WriteString(w, dataContent)
	if name == "broken" {
		err = errors.New("the disk is gone")
	}
	return err
}

func (v volumes) SavePaused(ctx context.Context, name string, _ time.Duration, w io.Writer) error {
	return v.SaveVolume(ctx, name, true, w)
}

func (volumes) RestoreVolume(_ context.Context, _ string, _ endpoint.RestoreOptions, r io.Reader) (string, error) {
	b, err := io.ReadAll(r)
	if err == nil && string(b) != dataContent {
		err = fmt.Errorf("got %d bytes of something else", len(b))
	}
	return "", err
}

const fakeCluster = "cluster00000000000000000a"

func TestBackupToBucket(t *testing.T) {
	s := s3test.Start(t)
	env := append(s.Env(), "DOCKER_HOST=unix://"+serve(t))
	text, public, err := backup.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	key := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(want string, args ...string) {
		t.Helper()
		if r := skein(t, env, args...); !strings.Contains(r.out, want) || (r.code == 0) != strings.HasPrefix(want, "s3://") {
			t.Errorf("%v: %+v, want %q", args, r, want)
		}
	}

	const other = "prod/skein-20200101T000000.000Z-other.backup"
	for _, k := range []string{"prod/notes.txt", "prod/skein-20200101T000000.000Z.backup", "prod/skein-20210101T000000.000Z-" + fakeCluster + ".backup", other} {
		s.Put(k, []byte("x"))
	}
	run("s3://backups/prod/skein-2", "swarm", "backup", "--recovery-key", public, "--keep", "1", "s3://backups/prod/")
	keys := s.Keys()
	if len(keys) != 3 || keys[0] != "prod/notes.txt" || keys[1] != other || !strings.HasSuffix(keys[2], "Z-"+fakeCluster+".backup") || string(s.Object(keys[2])) != public {
		t.Errorf("in the bucket: %q", keys)
	}
	run("backups of 2 clusters", "swarm", "restore", "--recovery-key", key, "s3://backups/prod/")
	s.Put("one/skein-20210101T000000.000Z.backup", []byte("x"))
	s.Put("one/skein-20220101T000000.000Z-a.backup", sealed(t, public))
	run("s3://backups/one/skein-2022", "swarm", "restore", "--recovery-key", key, "s3://backups/one/")
	run("no backup of a cluster", "swarm", "restore", "--recovery-key", key, "s3://backups/empty/")
	run("with a slash at its end", "swarm", "backup", "--recovery-key", public, "--keep", "1", "s3://backups/prod")
	run("no such bucket", "swarm", "backup", "--recovery-key", public, "s3://none/prod")

	run("s3://backups/v/data.tar.zst (9000 bytes)", "volume", "backup", "data", "s3://backups/v/data.tar.zst")
	if r := skein(t, env, "volume", "restore", "copy", "s3://backups/v/data.tar.zst"); r.code != 0 {
		t.Errorf("restore a volume: %+v", r)
	}
	before := s.Keys()
	run("save s3://backups/v/broken: unexpected EOF", "volume", "backup", "broken", "s3://backups/v/broken")
	run("name a file in it", "volume", "backup", "data", "s3://backups/v/")
	run("there is no such object", "volume", "restore", "copy", "s3://backups/v/none")
	if r := skein(t, env, "volume", "restore", "copy", "/proc/self/mem"); r.code == 0 || strings.Contains(r.out, "cannot connect") || !strings.Contains(r.out, "/proc/self/mem: input/output error") {
		t.Errorf("from a file that cannot be read: %+v", r)
	}
	if got := s.Keys(); !slices.Equal(got, before) || s.Uploads() != 0 {
		t.Errorf("failures left %q and %d uploads", got, s.Uploads())
	}
}
