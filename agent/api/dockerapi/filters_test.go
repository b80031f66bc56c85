package dockerapi

import (
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/network"
)

func TestNames(t *testing.T) {
	names := []string{"proxy", "my-proxy", "proxy2", "db"}
	for _, tc := range []struct{ filter, want string }{
		{"", "proxy my-proxy proxy2 db"},
		{"proxy", "proxy my-proxy proxy2"},
		{"^proxy$", "proxy"},
		{"^proxy", "proxy proxy2"},
		{"^proxy$ db", "proxy db"},
		{"p.o", "proxy my-proxy proxy2"},
		{"*proxy*", ""},
		{"*proxy* db", "db"},
	} {
		f := Filters{"name": strings.Fields(tc.filter)}
		named := f.Names("name")
		keep, err := networkMatcher(f)
		if err != nil {
			t.Fatal(err)
		}
		var got, networks []string
		for _, n := range names {
			if named(n) {
				got = append(got, n)
			}
			if keep(network.Inspect{Network: network.Network{Name: n}}) {
				networks = append(networks, n)
			}
		}
		if strings.Join(got, " ") != tc.want || !slices.Equal(got, networks) {
			t.Errorf("%q: names %v, networks %v, want %s", tc.filter, got, networks, tc.want)
		}
	}
}

func TestMatchLabels(t *testing.T) {
	labels := map[string]string{"a": "1", "b": ""}
	for _, tc := range []struct {
		all, none string
		want      bool
	}{
		{"", "", true},
		{"a", "", true},
		{"a=1 b", "", true},
		{"a=1 c", "", false},
		{"a=2", "", false},
		{"b=", "", true},
		{"", "c d", true},
		{"", "c a", false},
	} {
		f := Filters{"label": strings.Fields(tc.all), "label!": strings.Fields(tc.none)}
		if got := f.MatchLabels(labels); got != tc.want {
			t.Errorf("label %q, label! %q: %v, want %v", tc.all, tc.none, got, tc.want)
		}
	}
}
