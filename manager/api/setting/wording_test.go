package setting

import "testing"

func TestHowAnAbsentLabelIsShown(t *testing.T) {
	for _, test := range []struct {
		name    string
		setting *Setting
		want    string
	}{
		{"a dump may have the schedule of its stack", BackupSchedule.Setting, "(not set)"},
		{"no stack has a command", BackupDump.Setting, "(none)"},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := test.setting.Show(""); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
