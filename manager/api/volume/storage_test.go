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

func TestWritesBelowEtc(t *testing.T) {
	tests := []struct {
		name, path string
		readOnly   bool
		want       bool
	}{
		{name: "an app's folder", path: "/etc/letsencrypt", want: true},
		{name: "an app's keys", path: "/etc/ssl/shop", want: true},
		{name: "a name that only begins like a certificate store", path: "/etc/pkizza", want: true},
		{name: "read-only", path: "/etc/letsencrypt", readOnly: true},
		{name: "all of /etc", path: "/etc"},
		{name: "another system path", path: "/var/log/shop"},
		{name: "a certificate store", path: "/etc/ssl/certs"},
		{name: "around a certificate store", path: "/etc/ssl"},
		{name: "inside a certificate store", path: "/etc/pki/tls"},
		{name: "the time zone", path: "/etc/timezone"},
		{name: "a socket", path: "/etc/shop/api.sock"},
		{name: "a template", path: "/etc/shop/{{.Node.Hostname}}"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			storage := Storage{Kind: StorageHostPath, Path: test.path, ReadOnly: test.readOnly}
			if got := storage.WritesBelowEtc(); got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}
