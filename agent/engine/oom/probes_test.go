package oom

import (
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"skein/agent/engine/record"
)

func TestWhichProbesAShortageExcuses(t *testing.T) {
	largeReplica := map[string]observed{"web": {memory: 200, isExtra: true}}
	smallReplica := map[string]observed{"queue": {memory: 15, isExtra: true}}
	volume := []container.MountPoint{{Type: mount.TypeVolume, RW: true}}

	tests := []struct {
		name         string
		tasks        map[string]observed
		hasBuildStep bool
		mounts       []container.MountPoint
		probeStart   time.Duration // after the reading
		want         bool
	}{
		{name: "a database beside an extra replica", tasks: largeReplica, mounts: volume, probeStart: -30 * time.Second, want: true},
		{name: "a database beside a build", hasBuildStep: true, mounts: volume, want: true},
		{name: "a database that recovers", tasks: largeReplica, mounts: volume, probeStart: 9 * time.Second, want: true},
		{name: "a database that has had its time", tasks: largeReplica, mounts: volume, probeStart: 10 * time.Second},
		{name: "a database that may be the cause", mounts: volume},
		{name: "a replica too small to help", tasks: smallReplica, mounts: volume},
		{name: "an app without data", tasks: largeReplica},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := New(Config{
				TotalMemory: func() int64 { return 1000 },
				MountPoints: func(record.Container) []container.MountPoint { return test.mounts },
			})
			if test.hasBuildStep {
				s.OfferBuildStep("step")
			}

			reading := time.Now()
			probeStart := reading.Add(test.probeStart)
			if s.ExcusesProbe(record.Container{}, probeStart) {
				t.Error("a probe is excused before the machine has thrashed")
			}

			s.noteThrashing(reading, test.tasks)
			if got := s.ExcusesProbe(record.Container{}, probeStart); got != test.want {
				t.Errorf("excused: %v, want %v", got, test.want)
			}
		})
	}
}
