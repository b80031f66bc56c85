// This file says what the key "dump" means for a volume's other settings, and for its commands.

package backup

import (
	"maps"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/knowndb"
	"skein/manager/api/setting"
	"skein/manager/api/volume"
)

// LevelBuiltInDumps is the feature level for the settings that IsNewToLevel finds.
const LevelBuiltInDumps = 15

const (
	keyTo       = "to"
	keySchedule = "schedule"
	keyKeep     = "keep"
	// KeyDump has a command, or "true" for those of package knowndb.
	KeyDump = "dump"
)

// HasBuiltInDump reports whether the settings say "dump: true".
func (s Settings) HasBuiltInDump() bool { return setting.IsOn(s[KeyDump]) }

// NeedsStackTarget reports whether the settings make backups only if the stack's name a target.
func (s Settings) NeedsStackTarget() bool { return s[KeyDump] != "" && s[keyTo] == "" }

// IsNewToLevel reports whether 0.16.0 would misread the settings. It would run the program "true", or find no target.
func (s Settings) IsNewToLevel() bool { return s.HasBuiltInDump() || s.NeedsStackTarget() }

// Inheriting returns the settings that are in force for a volume that has these, in a stack that has ofStack.
//
// Who adds "dump" to a volume wants another kind of backup, at the same times. Other settings of a volume replace the stack's as a whole,
// and people use that to leave "verify" out.
func (s Settings) Inheriting(ofStack Settings) Settings {
	if s[KeyDump] == "" || len(ofStack) == 0 {
		return s
	}
	inForce := maps.Clone(ofStack)

	// Up to 0.16.0, such settings had the defaults. An upgrade must not end their backups, or delete any.
	if !s.IsNewToLevel() {
		if inForce[keySchedule] == Off {
			delete(inForce, keySchedule)
		}
		if ofStack.Policy(anyVolume).Keep.Age < DefaultPolicy(anyVolume).Keep.Age {
			delete(inForce, keyKeep)
		}
	}

	maps.Copy(inForce, s)
	return inForce
}

// PolicyIn is Policy for a volume of a service, with the commands that "dump: true" stands for. Where a rollback has brought an image
// that has none, the volume gets snapshots.
func (s Settings) PolicyIn(spec *swarm.ServiceSpec, volumeName string) Policy {
	p := s.Policy(volumeName)
	if !s.HasBuiltInDump() {
		return p
	}

	dump, load := knowndb.DumpCommands(imageOf(spec))
	p.Dump = dump
	if p.Load == nil {
		p.Load = load
	}
	return p
}

// CheckBuiltInDump returns an error if a volume of a service has "dump: true", and Skein's commands would not save what it holds.
func CheckBuiltInDump(spec *swarm.ServiceSpec, volumeName string) error {
	if !SettingsByVolume(spec.Labels)[volumeName].HasBuiltInDump() {
		return nil
	}
	label := setting.BackupDump.Label(volumeName)

	if dump, _ := knowndb.DumpCommands(imageOf(spec)); dump == nil {
		return setting.Errorf(label, `"dump: true" has no commands for the image %.200s, only for postgres, postgis, pgvector, mysql, mariadb and mongo: `+
			`write your own as "dump" and "load", or take "dump" out to get snapshots`, knowndb.Repository(imageOf(spec)))
	}

	server, _ := volume.ServerOf(spec.TaskTemplate.ContainerSpec, volume.Program{})
	if server.Storage.Name != volumeName {
		return setting.Errorf(label, `service %s serves no database from this volume, so a dump would not have its files: `+
			`put "dump: true" under the volume with the data directory`, spec.Name)
	}
	return nil
}

func imageOf(spec *swarm.ServiceSpec) string {
	if container := spec.TaskTemplate.ContainerSpec; container != nil {
		return container.Image
	}
	return ""
}
