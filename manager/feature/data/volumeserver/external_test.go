package volumeserver

import "testing"

func TestWhichVolumesAreExternal(t *testing.T) {
	external := []string{"shop_pg", "shard.{{.Task.Slot}}"}
	for _, test := range []struct {
		name, volume string
		want         bool
	}{
		{"by its name", "shop_pg", true},
		{"a longer name", "shop_pg2", false},
		{"left by a restore", "shop_pg.before-20260101-000000", true},
		{"a former standby copy", "shop_pg.standby-20260101-000000", true},
		{"the spare of another volume", "shop_files.before-20260101-000000", false},
		{"by a template", "shard.2", true},
		{"like the template", "shard-2", false},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := isAmong(test.volume, external); got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}
