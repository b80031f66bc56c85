package volumes

import "testing"

func TestIsNamedAsCache(t *testing.T) {
	for _, test := range []struct {
		name, volume string
		want         bool
	}{
		{"the only word", "cache", true},
		{"the last word", "shop_gem_cache", true},
		{"after a hyphen", "shop_gem-cache", true},
		{"the data of a service named cache", "shop_cache_data", false},
		{"the data of a stack named cache", "cache_uploads", false},
		{"the end of a longer word", "shop_geocache", false},
		{"a log", "shop_audit_log", false},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := isNamedAsCache(test.volume); got != test.want {
				t.Errorf("%s: got %v, want %v", test.volume, got, test.want)
			}
		})
	}
}
