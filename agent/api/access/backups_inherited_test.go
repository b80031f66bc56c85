package access

import (
	"testing"

	"skein/manager/api/backup"
)

func TestGrantsForSettingsThatNoServiceHas(t *testing.T) {
	usual := backup.Settings{"to": "s3", "keep": "90d"}
	left := map[string]map[string]string{"shop_pg": usual}
	for name, row := range map[string]struct {
		stack      oneService
		ofVolume   string
		needsGrant bool
	}{
		"a new default":              {oneService{fileBackup: usual}, "", true},
		"the same default":           {oneService{stackBackup: usual, fileBackup: usual}, "", false},
		"no mention of the default":  {oneService{stackBackup: usual}, "", false},
		"a default without its keep": {oneService{stackBackup: usual, fileBackup: backup.Settings{"to": "s3"}}, "", true},
		"the end of the default":     {oneService{stackBackup: usual, fileBackup: backup.SettingsOff()}, "", true},
		"an exception to it":         {oneService{stackBackup: usual}, "enabled=off", true},
		"what was left":              {oneService{leftBackups: left}, "to=s3 keep=90d", false},
		"less than was left":         {oneService{leftBackups: left}, "to=s3", true},
		"the end of what was left":   {oneService{leftBackups: left}, "enabled=off", true},
	} {
		row.stack.current = database("shop_db", "")
		row.stack.next = database("shop_db", row.ofVolume)
		kinds := []string{"deploy"}
		grant := "label:skein.backup.shop_*"
		if row.ofVolume != "" {
			grant = "label:skein.backup.shop_pg"
			kinds = append(kinds, "update", "create")
		}
		for _, kind := range kinds {
			for path, err := range row.stack.check(kind, nil) {
				if (err != nil) != row.needsGrant {
					t.Errorf("%s, %s without a grant: %v", name, path, err)
				}
			}
			for path, err := range row.stack.check(kind, []string{grant + ".to=s3", grant + ".keep=90d"}) {
				if err != nil {
					t.Errorf("%s, %s with the grant: %v", name, path, err)
				}
			}
		}
	}
}
