package backup

import (
	"maps"
	"slices"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/knowndb"
)

func TestInheriting(t *testing.T) {
	nightly := Settings{"to": "s3", "schedule": "0 3 * * *", "keep": "90d", "verify": "@daily"}
	sparing := Settings{"to": "s3", "schedule": "off", "keep": "7d"}

	for _, test := range []struct {
		name               string
		own, ofStack, want Settings
	}{
		{
			name: "Skein's dump takes all", own: Settings{"dump": "true"}, ofStack: nightly,
			want: Settings{"dump": "true", "to": "s3", "schedule": "0 3 * * *", "keep": "90d", "verify": "@daily"},
		},
		{
			name: "its own keys win", own: Settings{"dump": "true", "to": "nas", "schedule": "@hourly"}, ofStack: sparing,
			want: Settings{"dump": "true", "to": "nas", "schedule": "@hourly", "keep": "7d"},
		},
		{
			name: "a written dump keeps the nightly schedule", own: Settings{"dump": "x", "to": "nas"}, ofStack: nightly,
			want: Settings{"dump": "x", "to": "nas", "schedule": "0 3 * * *", "keep": "90d", "verify": "@daily"},
		},
		{
			name: "an upgrade neither ends nor deletes backups", own: Settings{"dump": "x", "to": "nas"}, ofStack: sparing,
			want: Settings{"dump": "x", "to": "nas"},
		},
		{
			name: "nor does it turn 30 days into a number", own: Settings{"dump": "x", "to": "nas"}, ofStack: Settings{"to": "s3", "keep": "3"},
			want: Settings{"dump": "x", "to": "nas"},
		},
		{name: "snapshots leave the verification out", own: Settings{"to": "s3"}, ofStack: nightly, want: Settings{"to": "s3"}},
		{name: "off", own: SettingsOff(), ofStack: nightly, want: SettingsOff()},
		{name: "a stack without backups", own: Settings{"dump": "true"}, want: Settings{"dump": "true"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := test.own.Inheriting(test.ofStack); !maps.Equal(got, test.want) {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}

func TestTheCommandsOfAPolicy(t *testing.T) {
	dump, load := knowndb.DumpCommands("postgres")

	for _, test := range []struct {
		name, image string
		settings    Settings
		dump, load  []string
	}{
		{name: "Skein's", image: "postgres:17", settings: Settings{"dump": "true"}, dump: dump, load: load},
		{name: "a written load", image: "postgres:17", settings: Settings{"dump": "true", "load": `["x"]`}, dump: dump, load: []string{"x"}},
		{name: "a written dump gets no load", image: "postgres:17", settings: Settings{"dump": `["x"]`}, dump: []string{"x"}},
		{name: "snapshots", image: "postgres:17", settings: Settings{"to": "s3"}},
		{name: "after a rollback to another image", image: "shop-db", settings: Settings{"dump": "true"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			spec := &swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: test.image}}}
			if p := test.settings.PolicyIn(spec, "pg"); !slices.Equal(p.Dump, test.dump) || !slices.Equal(p.Load, test.load) {
				t.Errorf("got %q and %q", p.Dump, p.Load)
			}
		})
	}
}
