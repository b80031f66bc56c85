package host

import (
	"io/fs"
	"maps"
	"testing"
)

type fakeSysctls struct {
	values     map[string]string
	isReadOnly bool
}

func (f fakeSysctls) ReadSysctl(key string) (string, error) {
	if value, exists := f.values[key]; exists {
		return value, nil
	}
	return "", fs.ErrNotExist
}

func (f fakeSysctls) Sysctl(values map[string]string) error {
	if f.isReadOnly {
		return fs.ErrPermission
	}
	maps.Copy(f.values, values)
	return nil
}

func TestRaiseLimits(t *testing.T) {
	const conntrack = "netfilter/nf_conntrack_max"
	machine := func(connections, neighbours string) map[string]string {
		return map[string]string{conntrack: connections, neighbourLimit: neighbours}
	}

	tests := []struct {
		name       string
		have, want map[string]string
		isReadOnly bool
		stillLow   int
	}{
		{name: "a small machine", have: machine("8192", "1024"), want: machine("262144", "32768")},
		{name: "higher limits", have: machine("1048576", "80000"), want: machine("1048576", "80000")},
		{name: "no limit", have: machine("0", "1024"), want: machine("0", "32768")},
		{name: "a development node", have: map[string]string{conntrack: "8192"}, want: map[string]string{conntrack: "8192"}, stillLow: 1},
		{name: "a host that refuses", have: machine("8192", "1024"), want: machine("8192", "1024"), isReadOnly: true, stillLow: 2},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			ns := fakeSysctls{values: test.have, isReadOnly: test.isReadOnly}
			if err := RaiseLimits(ns); (err != nil) != test.isReadOnly {
				t.Errorf("got the error %v", err)
			}
			if !maps.Equal(ns.values, test.want) || len(LowLimits(ns)) != test.stillLow {
				t.Errorf("got %v, of which %v are low; want %v", ns.values, LowLimits(ns), test.want)
			}
		})
	}
}
