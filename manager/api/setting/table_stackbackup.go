package setting

import "strings"

var stackBackups = &Section{Title: "Backups of a whole stack", Page: "reference/backups.md#settings-of-a-volume", On: File, Owner: Data}

// The backups of a whole stack. Commands are not among its keys, because each belongs to one service.
var (
	_ = add(stackBackups, "backup", oneOf(off), Setting{
		Title: "backups", NeedsGrant: true,
		Help: "Backs up all data of the stack that has no setting of its own. `off` ends that."})
	_ = forWholeStack(BackupTo)
	_ = forWholeStack(BackupSchedule)
	_ = forWholeStack(BackupZone)
	_ = forWholeStack(BackupKeep)
	_ = forWholeStack(BackupFreeze)
	_ = forWholeStack(BackupVerify)
	_ = forWholeStack(BackupCheckTimeout)
)

// forWholeStack declares a backup setting of a volume for the top of a file too.
func forWholeStack[T any](ofVolume Of[T]) Of[T] {
	ofVolume.MayInherit = true

	key := strings.TrimPrefix(backups.Group, Prefix) + ofVolume.after
	return add(stackBackups, key, valueType[T]{Form: ofVolume.Form, parse: ofVolume.parse}, Setting{
		Title: ofVolume.Title, Help: ofVolume.Help, Default: ofVolume.Default, Aliases: ofVolume.Aliases, NeedsGrant: ofVolume.NeedsGrant})
}
