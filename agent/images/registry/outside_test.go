package registry

import "testing"

func TestIsOutside(t *testing.T) {
	for registry, want := range map[string]bool{
		"docker.io": true, "registry.example:5000": true, "192.0.2.1:5000": true,
		"localhost:5000": false, "a.localhost": false, "127.0.0.1": false, "127.8.0.1:5000": false, "[::1]:5000": false, "::1": false,
	} {
		if got := isOutside(registry); got != want {
			t.Errorf("%s: outside %v, want %v", registry, got, want)
		}
	}
}
