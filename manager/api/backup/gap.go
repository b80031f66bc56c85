package backup

import "slices"

// Gap says why data has no backups.
type Gap string

// The gaps.
const (
	NoSetting      Gap = "no-setting"
	OutsideStack   Gap = "outside-stack"   // a volume that the setting of no stack would cover
	OutsideProject Gap = "outside-project" // a path of a node
	SingleFile     Gap = "single-file"     // a file of a project that is bound by itself
	OtherStorage   Gap = "other-storage"   // a volume with a driver or a device, or a path on a network file system
	TurnedOff      Gap = "off"
	OfPreview      Gap = "preview" // data that is meant to be thrown away
)

// Gaps lists those that a person should know of, the easiest to close first.
var Gaps = []Gap{NoSetting, OutsideStack, SingleFile, OutsideProject, OtherStorage, TurnedOff}

// Noun names the data that has the gap.
func (g Gap) Noun() string {
	switch g {
	case OutsideStack:
		return "volumes that need a setting of their own"
	case OutsideProject:
		return "paths outside a project"
	case SingleFile:
		return "single files that services write to"
	case OtherStorage:
		return "volumes with a driver or a device, and network file systems,"
	case TurnedOff:
		return `volumes with "backup: off"`
	}
	return "volumes that services use"
}

// Advice says how to close the gap.
func (g Gap) Advice() string {
	switch g {
	case OutsideStack:
		return "Give a service that mounts the volume the label skein.backup.VOLUME.to=TARGET."
	case OutsideProject:
		return "Skein does not back up paths outside a project: use another tool, or move the data into a volume."
	case SingleFile:
		return "Only folders are backed up: put the file into a folder, and mount that."
	case OtherStorage:
		return "Skein does not back up volumes with a driver or a device (such as o=bind), or network file systems: " +
			"use another tool, or move the data into a plain named volume."
	case TurnedOff:
		return `The volume has "backup: off". If it needs backups, change that and deploy.`
	}
	return `Write "x-skein: {backup: {to: TARGET}}" at the top of the Compose file, and deploy. "skein backup target set" adds a target.`
}

// AdviceFor is Advice for the volumes of a list that have this gap.
func (g Gap) AdviceFor(statuses []Status) string {
	if slices.ContainsFunc(statuses, func(s Status) bool { return s.Unprotected == g && s.MayBeFolder }) {
		return g.Advice() + " A folder of a project that was last deployed with an older version needs one more deploy."
	}
	return g.Advice()
}

// NamesIn returns the volumes of a list that have this gap.
func (g Gap) NamesIn(statuses []Status) (names []string) {
	for _, s := range statuses {
		if s.Unprotected == g {
			names = append(names, s.Name)
		}
	}
	return names
}
