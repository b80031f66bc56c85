package engine

import (
	"archive/tar"
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/volume"
	"google.golang.org/grpc"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/record"
	"skein/agent/engine/streams"
	"skein/agent/volumes"
	"skein/agent/volumes/volumesync"
	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/volumepb"
	"skein/runtime"
	"skein/test/lib/skip"
)

type knownVolume string

const (
	unknownVolume   knownVolume = "unknown"
	emptyVolume     knownVolume = "empty"
	filledVolume    knownVolume = "filled"
	untrackedVolume knownVolume = "only a name"
)

// volumeLeader keeps a node's latest report.
type volumeLeader struct {
	volumepb.VolumesClient
	joined chan struct{}

	mu     sync.Mutex
	latest *volumepb.ReportRequest
}

func (l *volumeLeader) Report(_ context.Context, r *volumepb.ReportRequest, _ ...grpc.CallOption) (*volumepb.Answer, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.latest == nil {
		close(l.joined)
	}
	l.latest = r
	return &volumepb.Answer{}, nil
}

func (l *volumeLeader) knows(name string) knownVolume {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.latest.Found, func(f *volumepb.Found) bool { return f.Name == name })
	switch {
	case slices.Contains(l.latest.Untracked.GetNames(), name):
		return untrackedVolume
	case i < 0:
		return unknownVolume
	case l.latest.Found[i].Empty:
		return emptyVolume
	}
	return filledVolume
}

// joinVolumeLeader returns right after the node's first report, so the next one is delayed unless a command asks for it.
func (b *bench) joinVolumeLeader() *volumeLeader {
	leader := &volumeLeader{joined: make(chan struct{})}
	cluster := volumesync.Cluster{
		Leader:      func() (volumepb.VolumesClient, func(), error) { return leader, func() {}, nil },
		Assignments: func() []*api.Assignment { return nil },
	}
	var running sync.WaitGroup
	running.Go(func() { _ = b.e.Volumes.Sync.Run(b.t.Context(), cluster) })
	b.t.Cleanup(running.Wait)

	<-leader.joined
	b.e.Volumes.Sync.ReportNow(b.t.Context()) // The node has then seen the response too.
	return leader
}

func (b *bench) writeToVolume(name string) {
	b.t.Helper()
	if err := os.WriteFile(filepath.Join(b.e.volumes.Path(name), "row"), nil, 0o600); err != nil {
		b.t.Fatal(err)
	}
}

func TestManagersKnowAVolumeWhenItsCommandEnds(t *testing.T) {
	restore := func(name string, o endpoint.RestoreOptions) func(*bench) error {
		return func(b *bench) error {
			archive := tarOf(b.t, tar.Header{Typeflag: tar.TypeReg, Name: "row", Mode: 0o644, Uid: os.Getuid(), Gid: os.Getgid()})
			_, err := b.e.Volumes.RestoreVolume(b.t.Context(), name, o, archive)
			return err
		}
	}

	tests := []struct {
		name, volume string // The volume "old" exists, and is empty.
		command      func(*bench) error
		want         knownVolume
	}{
		{name: "create", volume: "new", want: emptyVolume, command: func(b *bench) error {
			_, err := b.e.Volumes.VolumeCreate(b.t.Context(), volume.CreateRequest{Name: "new"})
			return err
		}},
		{name: "create on a file server", volume: "new", want: untrackedVolume, command: func(b *bench) error {
			options := map[string]string{"type": "nfs", "o": "addr=192.0.2.1", "device": ":/export"}
			_, err := b.e.Volumes.VolumeCreate(b.t.Context(), volume.CreateRequest{Name: "new", DriverOpts: options})
			return err
		}},
		{name: "restore", volume: "new", want: filledVolume, command: restore("new", endpoint.RestoreOptions{})},
		{name: "restore into an empty one", volume: "old", want: filledVolume, command: restore("old", endpoint.RestoreOptions{})},
		{name: "replace nothing", volume: "new", want: filledVolume, command: restore("new", endpoint.RestoreOptions{Replace: true})},
		{name: "remove", volume: "old", want: unknownVolume, command: func(b *bench) error {
			return b.e.Volumes.VolumeRemove(b.t.Context(), "old", false)
		}},
		{name: "prune", volume: "old", want: unknownVolume, command: func(b *bench) error {
			_, err := b.e.Volumes.VolumesPrune(b.t.Context(), dockerapi.Filters{"all": {"true"}})
			return err
		}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			skip.WithoutPrivileges(t, "change owners")
			b := newBench(t)
			if _, err := b.e.Volumes.VolumeCreate(t.Context(), volume.CreateRequest{Name: "old"}); err != nil {
				t.Fatal(err)
			}
			leader := b.joinVolumeLeader()

			err := test.command(b)

			if got := leader.knows(test.volume); err != nil || got != test.want {
				t.Errorf("the volume is %s to the leader, want %s: %v", got, test.want, err)
			}
		})
	}
}

func TestManagersKnowFirstFilesWhenAClientLearnsOfTheEnd(t *testing.T) {
	wait := func(condition container.WaitCondition) func(*bench, string) error {
		return func(b *bench, id string) error {
			ended, err := b.e.ContainerWait(b.t.Context(), id, condition)
			if err == nil {
				b.sup.exit(id, runtime.Exit{})
				<-ended
			}
			return err
		}
	}

	tests := []struct {
		name       string
		autoRemove bool
		end        func(b *bench, id string) error
	}{
		{name: "wait", end: wait(container.WaitConditionNotRunning)},
		{name: "run", end: wait(container.WaitConditionNextExit)},
		{name: "run --rm", autoRemove: true, end: wait(container.WaitConditionRemoved)},
		{name: "stop", end: func(b *bench, id string) error { return b.e.ContainerStop(b.t.Context(), id, dockerapi.StopOptions{}) }},
		{name: "restart", end: func(b *bench, id string) error {
			return b.e.ContainerRestart(b.t.Context(), id, dockerapi.StopOptions{})
		}},
		{name: "kill", end: func(b *bench, id string) error { return b.e.ContainerKill(b.t.Context(), id, "") }},
		{name: "rm --force", end: func(b *bench, id string) error { return b.e.ContainerRemove(b.t.Context(), id, true, false) }},
		{name: "attach", end: func(b *bench, id string) error {
			config := streams.Config{Containers: b.e.containers, Events: b.e.Bus, Supervisor: exitOnAttach{b.sup}, AfterRun: b.e.Volumes.ReportFirstFiles}
			return streams.New(config).ContainerAttach(b.t.Context(), id, dockerapi.AttachOptions{Stream: true}, dockerapi.Streams{})
		}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			skip.WithoutPrivileges(t, "mount")
			b := newBench(t)
			id := b.run("seed", container.HostConfig{Binds: []string{"data:/data"}, AutoRemove: test.autoRemove})
			leader := b.joinVolumeLeader()
			b.writeToVolume("data")

			err := test.end(b, id)

			if got := leader.knows("data"); err != nil || got != filledVolume {
				t.Errorf("the volume is %s to the leader: %v", got, err)
			}
		})
	}
}

func TestOnlyFirstFilesAreWorthAReport(t *testing.T) {
	tests := []struct {
		name                    string
		task                    string
		anonymous               bool
		filledBefore, filledNow bool
		want                    bool
	}{
		{name: "first files", filledNow: true, want: true},
		{name: "still empty"},
		{name: "known with files", filledBefore: true},
		{name: "a task", task: "t1", filledNow: true},
		{name: "an anonymous volume", anonymous: true, filledNow: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			b := newBench(t)
			if _, _, err := b.e.volumes.Create(volumes.Volume{Name: "data", Anonymous: test.anonymous}); err != nil {
				t.Fatal(err)
			}
			if test.filledBefore {
				b.writeToVolume("data")
			}
			leader := b.joinVolumeLeader()
			if test.filledNow {
				b.writeToVolume("data")
			}
			// Nothing tells the node of this volume, so the leader learns of it only if the call causes a report.
			if _, _, err := b.e.volumes.Create(volumes.Volume{Name: "witness"}); err != nil {
				t.Fatal(err)
			}

			b.e.Volumes.ReportFirstFiles(t.Context(), record.Container{Task: test.task, Volumes: []record.Volume{{Name: "data"}}})

			if got := leader.knows("witness") != unknownVolume; got != test.want {
				t.Errorf("reported: %v, want %v", got, test.want)
			}
		})
	}
}
