package backups

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"skein/agent/api/dockerapi"
	"skein/manager/api/backuppb"
)

func TestDirectoryOfATarget(t *testing.T) {
	marked := t.TempDir()
	if _, err := New(Config{}).MarkDirectory(t.Context(), &backuppb.File{Directory: marked}); err != nil {
		t.Fatal(err)
	}
	isNil := func(err error) bool { return err == nil }
	for _, test := range []struct {
		name     string
		file     *backuppb.File
		isWanted func(error) bool
	}{
		{"a backup", &backuppb.File{Directory: marked, Name: "data.age"}, isNil},
		{"its disk is not mounted", &backuppb.File{Directory: t.TempDir(), Name: "data.age"}, errdefs.IsFailedPrecondition},
		{"a relative directory", &backuppb.File{Directory: "backups", Name: "data.age"}, errdefs.IsInvalidArgument},
		{"a file in another directory", &backuppb.File{Directory: marked, Name: "x/../../data.age"}, errdefs.IsInvalidArgument},
		{"the marker", &backuppb.File{Directory: marked, Name: marker}, errdefs.IsInvalidArgument},
		{"no file", nil, errdefs.IsInvalidArgument},
	} {
		if _, err := directory(test.file); !test.isWanted(err) {
			t.Errorf("%s: got the error %v", test.name, err)
		}
	}
}

// A rehearsal runs the service beside the real one, so it must not be able to change the real one's data.
func TestMountsOfARehearsal(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	socket, err := net.Listen("unix", filepath.Join(dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	bind := func(source string, readOnly bool) mount.Mount {
		return mount.Mount{Type: mount.TypeBind, Source: source, ReadOnly: readOnly}
	}
	empty := mount.Mount{Type: mount.TypeVolume}
	for _, test := range []struct {
		name      string
		own, want mount.Mount
	}{
		{
			"a restored volume",
			mount.Mount{Type: mount.TypeVolume, Source: "data", VolumeOptions: &mount.VolumeOptions{Subpath: "pg", DriverConfig: &mount.Driver{Name: "nfs"}}},
			mount.Mount{Type: mount.TypeVolume, Source: "scratch", VolumeOptions: &mount.VolumeOptions{Subpath: "pg", NoCopy: true}},
		},
		{"a restored folder", bind("/shop/pg/", false), mount.Mount{Type: mount.TypeVolume, Source: "folder", VolumeOptions: &mount.VolumeOptions{NoCopy: true}}},
		{"a cluster volume", mount.Mount{Type: mount.TypeCluster, Source: "data"}, empty},
		{"a writable directory", bind(dir, false), empty},
		{"a read-only directory", bind(dir, true), bind(dir, true)},
		{"a path that this node lacks", bind(filepath.Join(dir, "absent"), true), empty},
		{"a writable file", bind(file, false), bind(file, true)},
		{"a socket", bind(socket.Addr().String(), true), bind(os.DevNull, true)},
	} {
		got := New(Config{}).harmless(t.Context(), test.own, &sandbox{scratch: map[string]string{"data": "scratch", "/shop/pg": "folder"}})
		if !reflect.DeepEqual(got, test.want) {
			t.Errorf("%s: got %+v, want %+v", test.name, got, test.want)
		}
	}
}

// dumper is a container whose command prints a dump and a complaint.
type dumper struct {
	dockerapi.Containers
	exitCode *int
}

func (dumper) ExecCreate(context.Context, string, container.ExecCreateRequest) (string, error) {
	return "exec", nil
}

func (dumper) ExecStart(_ context.Context, _ string, _ container.ExecStartRequest, streams dockerapi.Streams) error {
	// Like the engine, it takes a failed write for a client that has left.
	_, _ = io.WriteString(streams.Stdout, "CREATE TABLE")
	_, _ = io.WriteString(streams.Stderr, "connection lost")
	return nil
}

func (d dumper) ExecInspect(context.Context, string) (container.ExecInspectResponse, error) {
	return container.ExecInspectResponse{ExitCode: d.exitCode}, nil
}

// A dump that was cut short looks like a whole one, and would push good backups out.
func TestOnlyAWholeDumpCounts(t *testing.T) {
	reader, brokenStream := io.Pipe()
	reader.CloseWithError(errors.New("the leader has left"))
	for _, test := range []struct {
		name     string
		exitCode *int
		to       io.Writer
		want     string // a part of the error
	}{
		{"it succeeds", new(0), io.Discard, ""},
		{"it fails after some output", new(1), io.Discard, `exited with 1: "connection lost"`},
		{"it has not ended", nil, io.Discard, "has broken off"},
		{"its output is not delivered", new(0), brokenStream, "the leader has left"},
	} {
		err := New(Config{Containers: dumper{exitCode: test.exitCode}}).exec(t.Context(), "db", "dump", []string{"mysqldump", "-phunter22"}, test.to)
		if err != nil && strings.Contains(err.Error(), "hunter22") {
			t.Errorf("%s: the error has an argument: %v", test.name, err)
		}
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got the error %v, want %q", test.name, err, test.want)
		}
	}
}
