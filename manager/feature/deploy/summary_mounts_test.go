package deploy

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
)

func TestSummaryMatchesMountsByTarget(t *testing.T) {
	type mounts = []mount.Mount
	revisionOf := func(list mounts) ledger.Revision {
		spec := &swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Mounts: list}}}
		return ledger.Revision{Services: map[string]ledger.Service{"web": {Spec: spec}}}
	}
	share := func(password string) mount.Mount {
		driver := &mount.Driver{Options: map[string]string{"o": "key=" + password}}
		return mount.Mount{Type: mount.TypeVolume, Source: "share", Target: "/share", VolumeOptions: &mount.VolumeOptions{DriverConfig: driver}}
	}
	data := mount.Mount{Type: mount.TypeVolume, Source: "data", Target: "/data"}
	other := mount.Mount{Type: mount.TypeVolume, Source: "other", Target: "/data"}
	bind := mount.Mount{Type: mount.TypeBind, Source: "/srv", Target: "/in", ReadOnly: true}
	scratch := mount.Mount{Type: mount.TypeTmpfs, Target: "/tmp"}
	folder := mount.Mount{Type: mount.TypeTmpfs, Target: "/conf", TmpfsOptions: &mount.TmpfsOptions{Mode: project.FolderMode, SizeBytes: 1}}

	for _, c := range []struct {
		name          string
		before, after mounts
		want          string
	}{
		{"the first is removed", mounts{data, bind, scratch}, mounts{bind, scratch}, "mount data:/data removed"},
		{"one is put first", mounts{data}, mounts{bind, data}, "mount /srv:/in:ro added"},
		{"one shifts and changes", mounts{scratch, data}, mounts{other}, "mount /tmp (tmpfs) removed; volumes[0].source data → other"},
		{"another order", mounts{data, bind}, mounts{bind, data}, "order of volumes changed"},
		{"a folder of project files", mounts{folder, data}, mounts{data, scratch}, "mount /tmp (tmpfs) added"},
		{
			"a credential shifts and changes", mounts{data, share("hunter2-old")}, mounts{share("hunter2-new")},
			"mount data:/data removed; volumes[0].volume_options.driver_config.options.o key=(hidden) → key=(hidden, changed)",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			from, to := revisionOf(c.before), revisionOf(c.after)
			changes := ledger.Compare(from, to)
			plan.Summarize(changes, from, to, nil, &redact.Values{Confidential: []string{"hunter2-old", "hunter2-new"}})

			if got := strings.Join(changes[0].Summary, "; "); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if fields := string(ledger.Encode(changes[0].Fields)); strings.Contains(fields, "hunter2") {
				t.Errorf("the fields show a credential: %s", fields)
			}
		})
	}
}
