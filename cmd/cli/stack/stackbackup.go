package stack

import (
	"errors"
	"strings"

	"skein/manager/api/backup"
	"skein/manager/api/setting"
)

// backupKey, below the x-skein at the top of the files, has the backup settings for all data of the stack.
const backupKey = "backup"

func (s *Stack) addStackBackup(value any) {
	if setting.IsOff(labelValue(value)) {
		s.backup = backup.SettingsOff()
		return
	}
	if len(object(value)) == 0 {
		s.refuse("want off, or keys with values: "+strings.Join(setting.Keys(setting.File, backup.Label), ", "), extension, backupKey)
		return
	}
	written := backup.Settings{}
	for key, member := range object(value) {
		written[key] = labelValue(member)
	}
	stored, err := written.ForStack()
	if err == nil {
		s.backup = stored
		return
	}
	path := []string{extension, backupKey}
	if wrong, ok := errors.AsType[*setting.Error](err); ok {
		for key := range written {
			if wrong.Label == backup.Label+"."+key {
				path = append(path, key)
			}
		}
	}
	s.refuse(err.Error(), path...)
}
