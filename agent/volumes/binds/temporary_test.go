package binds

import (
	"path/filepath"
	"testing"
)

func TestClearedByReboot(t *testing.T) {
	type look struct {
		boot string
		seen sight
	}
	there, gone, onDisk := sight{Filled, rootDisk}, sight{Absent, rootDisk}, sight{Filled, ownDisk}
	for _, test := range []struct {
		name, path string
		looks      []look
		want       bool
	}{
		{"a reboot", "/tmp/cache", []look{{"1", there}, {"2", gone}}, true},
		{"two reboots", "/tmp/cache", []look{{"1", there}, {"2", gone}, {"3", gone}}, true},
		{"/tmp is a tmpfs", "/tmp/cache", []look{{"1", onDisk}, {"2", sight{Absent, ownDisk}}}, true},
		{"first recorded without a boot", "/tmp/cache", []look{{"", there}, {"1", there}, {"2", gone}}, true},
		{"made again", "/tmp/cache", []look{{"1", there}, {"2", gone}, {"2", there}}, false},
		{"no reboot", "/tmp/cache", []look{{"1", there}, {"1", gone}}, false},
		{"deleted before a reboot", "/tmp/cache", []look{{"1", there}, {"1", gone}, {"2", gone}}, false},
		{"deleted after a reboot", "/tmp/cache", []look{{"1", there}, {"2", there}, {"2", gone}}, false},
		{"its disk is not mounted", "/tmp/cache", []look{{"1", onDisk}, {"2", gone}}, false},
		{"not below /tmp", "/tmpdata/cache", []look{{"1", there}, {"2", gone}}, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "binds.json")
			var table *Table
			for _, l := range test.looks {
				table = openSeeing(file, l.seen)
				table.boot = l.boot
				if _, err := table.Look(test.path); err != nil {
					t.Fatal(err)
				}
			}

			if got := table.ClearedByReboot()[test.path]; (got.ID != "") != test.want {
				t.Errorf("got %+v, want cleared: %v", got, test.want)
			}
		})
	}
}
