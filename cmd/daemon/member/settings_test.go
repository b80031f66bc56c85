package member

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"

	"skein/agent/statefile"
)

// TestMoved: a node that starts again follows --advertise-addr, unless it was told an address at init or join that the machine still has.
func TestMoved(t *testing.T) {
	const has, gone, other = "127.0.0.1", "192.0.2.7", "192.0.2.8" // the machine has the first one only
	for _, c := range []struct {
		name, advertised string
		flagThen         string
		flagNow          string
		want             string
	}{
		{"no flag", gone + ":2377", "", "", gone + ":2377"},
		{"the same", gone + ":2377", gone, gone, gone + ":2377"},
		{"another flag", has + ":2377", gone, other, other + ":2377"},
		{"a flag where there was none", has + ":2377", "", other, other + ":2377"},
		{"named at init", has + ":2377", other, other, has + ":2377"},
		{"named at init, and lost", gone + ":2377", other, other, other + ":2377"},
		{"a port of its own stays", gone + ":7000", gone, other, other + ":7000"},
		{"with a port", gone + ":2377", gone, other + ":7001", other + ":7001"},
		{"a device that is not there", gone + ":2377", "lan0", "lan0", gone + ":2377"},
	} {
		m := idle(t, Config{AdvertiseAddr: c.flagNow})
		s := settings{Listen: "0.0.0.0:2377", RPCAddr: c.advertised, Underlay: "192.0.2.7", Seeds: []string{"192.0.2.9:2377"}, Flag: c.flagThen}
		got, err := m.moved(s)
		if err != nil || got.RPCAddr != c.want || got.Listen != s.Listen || len(got.Seeds) != 1 {
			t.Errorf("%s: %+v, %v, want %s", c.name, got, err, c.want)
			continue
		}
		if got.RPCAddr == c.advertised {
			continue
		}
		if saved, err := m.loadSettings(); err != nil || saved.RPCAddr != c.want || saved.Flag != c.flagNow {
			t.Errorf("%s: saved %+v, %v", c.name, saved, err)
		}
	}
}

func TestSettingsOfTheFirstReleaseKeepTheirAddress(t *testing.T) {
	const advertised = "127.0.0.1:2377"
	m := idle(t, Config{AdvertiseAddr: "192.0.2.8"})
	stored := `{"Listen":"0.0.0.0:2377","RPCAddr":"` + advertised + `","Underlay":"127.0.0.1"}`
	if err := errors.Join(os.MkdirAll(m.dir, 0o700), statefile.Write(m.settingsFile(), []byte(stored))); err != nil {
		t.Fatal(err)
	}

	if got := must(m.moved(must(m.loadSettings()))); got.RPCAddr != advertised {
		t.Errorf("it advertises %s, want %s", got.RPCAddr, advertised)
	}
}

// TestNewerSettings: those of a newer version are no reason to leave the cluster.
func TestNewerSettings(t *testing.T) {
	m := idle(t, Config{})
	s := settings{Listen: "0.0.0.0:2377", RPCAddr: "192.0.2.7:2377", Underlay: "192.0.2.7"}
	if err := m.saveSettings(s); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(m.settingsFile())
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(m.settingsFile(), bytes.Replace(b, []byte(`"Format":1`), []byte(`"Format":2`), 1), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := m.loadSettings(); err == nil || !strings.Contains(err.Error(), "format 2") || strings.Contains(err.Error(), "leave") {
		t.Errorf("settings of a newer version: %v", err)
	}
}
