package volumeservice

import "testing"

func TestIsOtherProduct(t *testing.T) {
	for _, test := range []struct {
		name  string
		names []string
		want  bool
	}{
		{name: "no name is left"},
		{name: "a second tag is left", names: []string{"redis:8.0"}},
		{name: "a name of the owner's", names: []string{"kept:1"}},
		{name: "a mirror", names: []string{"example.com:5000/redis@sha256:aa"}},
		{name: "Valkey", names: []string{"valkey/valkey@sha256:aa"}, want: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := isOtherProduct(test.names, "redis:8@sha256:bb"); got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}
