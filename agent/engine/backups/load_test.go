package backups

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/volumeservice"
	"skein/agent/volumes"
	"skein/manager/api/backuppb"
)

// database is a container whose commands read some of their input.
type database struct {
	dockerapi.Containers
	config                container.Config
	reads                 int64
	commandCode, stopCode int
	ended                 bool
	loaded                strings.Builder
}

func (*database) ExecCreate(context.Context, string, container.ExecCreateRequest) (string, error) {
	return "exec", nil
}

func (d *database) ExecStart(_ context.Context, _ string, _ container.ExecStartRequest, streams dockerapi.Streams) error {
	_, err := io.CopyN(&d.loaded, streams.Stdin, d.reads)
	return err
}

func (d *database) ExecInspect(context.Context, string) (container.ExecInspectResponse, error) {
	return container.ExecInspectResponse{ExitCode: &d.commandCode}, nil
}

func (d *database) ContainerInspect(context.Context, string, bool) (container.InspectResponse, error) {
	return container.InspectResponse{Config: &d.config, State: &container.State{Running: !d.ended, ExitCode: d.stopCode}}, nil
}

func (d *database) ContainerStop(context.Context, string, dockerapi.StopOptions) error {
	d.ended = true
	return nil
}

func (*database) ContainerLogs(context.Context, string, dockerapi.LogOptions, func(dockerapi.LogLine) error) error {
	return nil
}

func TestADumpThatBreaksOffIsNotLoaded(t *testing.T) {
	dir := t.TempDir()
	_, err := receiveDump(dir, 0, io.MultiReader(strings.NewReader("CREATE TABLE"), iotest.ErrReader(io.ErrUnexpectedEOF)))
	if left, _ := os.ReadDir(dir); !errors.Is(err, io.ErrUnexpectedEOF) || len(left) > 0 {
		t.Errorf("got the error %v, and the files %v are left", err, left)
	}
}

func TestWhichLoadCounts(t *testing.T) {
	const content = "0123456789"
	for _, test := range []struct {
		name   string
		db     *database
		counts bool
	}{
		{"all goes well", &database{reads: 10}, true},
		{"the service ends by its stop signal", &database{reads: 10, stopCode: 143}, true},
		{"the command fails", &database{reads: 10, commandCode: 3}, false},
		{"the command ends early with 0", &database{reads: 9}, false},
		{"the service has crashed", &database{reads: 10, ended: true}, false},
		{"the service must be killed", &database{reads: 10, stopCode: exitKilled}, false},
	} {
		dump, err := receiveDump(t.TempDir(), 0, strings.NewReader(content))
		if err != nil {
			t.Fatal(err)
		}
		s := New(Config{Containers: test.db})
		err = errors.Join(s.feed(t.Context(), "db", []string{"psql"}, dump), s.stopCleanly(t.Context(), "db", time.Minute))
		dump.file.Close()
		if (err == nil) != test.counts || test.db.loaded.String() != content[:test.db.reads] {
			t.Errorf("%s: loaded %q, with the error %v", test.name, &test.db.loaded, err)
		}
	}
}

func TestWaitForAServiceThatOpensNoPort(t *testing.T) {
	health := &container.HealthConfig{Test: []string{"CMD", "pg_isready"}}
	ports := network.PortSet{network.MustParsePort("5432"): {}}
	for _, test := range []struct {
		name  string
		db    *database
		waits time.Duration
		ready bool
	}{
		{"a temporary server passes the check", &database{config: container.Config{Healthcheck: health, ExposedPorts: ports}}, time.Minute, true},
		{"no port is declared", &database{config: container.Config{Healthcheck: health}}, stayUp, true},
		{"there is no check", &database{}, 2 * stayUp, true},
		{"the check fails", &database{config: container.Config{Healthcheck: health}, commandCode: 1}, stayUp + time.Minute, false},
		{"the service ends", &database{ended: true}, checkPause, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			err := New(Config{Containers: test.db}).awaitSetUp(t.Context(), "db", time.Minute)
			if (err == nil) != test.ready || time.Since(start) != test.waits {
				t.Errorf("%s: got the error %v after %v", test.name, err, time.Since(start))
			}
		})
	}
}

func TestFurtherVolumesOfADatabase(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	store, err := volumes.New(t.TempDir(), log)
	if err != nil {
		t.Fatal(err)
	}
	s := New(Config{Volumes: volumeservice.New(volumeservice.Config{Store: store, Logger: log})})
	box := newSandbox()
	for name, written := range map[string]time.Time{"pg": box.created, "wal": box.created, "fromImage": box.created.Add(-time.Hour)} {
		_, _, err := store.Create(box.addVolume(name))
		file := filepath.Join(store.Path(box.scratch[name]), "file")
		if err := errors.Join(err, os.WriteFile(file, nil, 0o600), os.Chtimes(file, written, written)); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct {
		further *backuppb.RestoredVolume
		kept    int // 0: refused
	}{
		{&backuppb.RestoredVolume{Name: "wal"}, 0},
		{&backuppb.RestoredVolume{Name: "wal", KeepAs: "spare"}, 2},
		{&backuppb.RestoredVolume{Name: "fromImage"}, 1},
		{&backuppb.RestoredVolume{Name: "fromImage", KeepAs: "spare"}, 1},
	} {
		keep, err := s.volumesToKeep(box, []*backuppb.RestoredVolume{{Name: "pg", KeepAs: "pg.restored"}, test.further})
		if len(keep) != test.kept || (err != nil) != (test.kept == 0) {
			t.Errorf("%v: keeps %v, with the error %v", test.further, keep, err)
		}
	}
}
