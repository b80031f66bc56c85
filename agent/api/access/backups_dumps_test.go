package access

import (
	"slices"
	"strings"
	"testing"

	"skein/manager/api/backup"
)

func TestGrantsForDumps(t *testing.T) {
	for _, test := range []struct {
		name, before, after string
		grants              []string // all of them are needed
	}{
		{name: "Skein's dump", after: "dump=true"},
		{name: "a written dump", after: "dump=x", grants: []string{"dump=x"}},
		{name: "a shorter keep", before: "dump=true", after: "dump=true keep=7d", grants: []string{"keep=7d", "keep=90d"}},
		{name: "the end of its backups", before: "dump=true", after: "enabled=off", grants: []string{"to=s3", "keep=90d"}},
		{name: "snapshots without the stack's keep", before: "dump=true", after: "to=s3", grants: []string{"keep=90d"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			stack := oneService{stackBackup: backup.Settings{"to": "s3", "keep": "90d"}}
			stack.current = database("shop_db", test.before)
			stack.next = database("shop_db", test.after)

			var grants []string
			for _, setting := range test.grants {
				grants = append(grants, "label:skein.backup.shop_pg."+setting)
			}

			for _, kind := range []string{"deploy", "update"} {
				for path, err := range stack.check(kind, grants) {
					if err != nil {
						t.Errorf("%s with the grants: %v", path, err)
					}
				}
				for i, missing := range grants {
					for path, err := range stack.check(kind, slices.Concat(grants[:i], grants[i+1:])) {
						if err == nil || !strings.Contains(err.Error(), "a backup setting") {
							t.Errorf("%s without %s: %v", path, missing, err)
						}
					}
				}
			}
		})
	}
}
