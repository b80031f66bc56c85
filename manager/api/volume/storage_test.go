package volume

import "testing"

func TestDataPath(t *testing.T) {
	tests := []struct {
		name, path string
		holdsData  bool
	}{
		{name: "an app's folder", path: "/srv/uploads", holdsData: true},
		{name: "a system path", path: "/var/lib/docker"},
		{name: "below a system path", path: "/var/lib/docker/containers"},
		{name: "a name that only begins like a system path", path: "/var/lib/docker-data", holdsData: true},
		{name: "a removable disk", path: "/run/media/disk", holdsData: true},
		{name: "a socket", path: "/srv/app.sock"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			want := ""
			if test.holdsData {
				want = test.path
			}

			storage := Storage{Kind: StorageHostPath, Path: test.path}
			if got := storage.DataPath(); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}
