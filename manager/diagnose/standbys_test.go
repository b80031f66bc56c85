package diagnose

import (
	"regexp"
	"strings"
	"testing"

	"skein/manager/api/volume"
)

func TestSparesAreRestoredTogether(t *testing.T) {
	live := func(name string, with ...string) volume.Volume {
		return volume.Volume{Name: name, Copies: []volume.Copy{{NodeID: "a"}}, Standby: &volume.Standby{With: with}}
	}
	spare := func(of, second, node string) volume.Volume {
		return volume.Volume{Name: of + ".standby-20300101-1200" + second, SpareOf: of, Copies: []volume.Copy{{NodeID: node}}}
	}
	replaced := regexp.MustCompile(`--replace (\w+)`)
	for _, test := range []struct {
		name   string
		others []volume.Volume
		want   string
	}{
		{"a pair", []volume.Volume{live("pg", "wal"), live("wal", "pg"), spare("wal", "00", "b")}, "pg wal"},
		{"the volumes are removed", []volume.Volume{spare("wal", "00", "b")}, "pg wal"},
		{"another moment", []volume.Volume{spare("wal", "10", "b")}, "pg"},
		{"another node", []volume.Volume{spare("wal", "00", "c")}, "pg"},
		{"another service", []volume.Volume{live("pg"), live("mail"), spare("mail", "00", "b")}, "pg"},
	} {
		all := append([]volume.Volume{spare("pg", "00", "b")}, test.others...)
		c := &cluster{volumes: func() []volume.Volume { return all }}
		var got []string
		for _, match := range replaced.FindAllStringSubmatch(c.checkStandbys()[0].Fix.Note, -1) {
			got = append(got, match[1])
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%s: the fix replaces %q, want %s", test.name, got, test.want)
		}
	}
}
