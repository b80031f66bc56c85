package page

import "testing"

func TestWhereTheClientSecretMayGo(t *testing.T) {
	for address, secure := range map[string]bool{
		"https://id.example/realm":     true,
		"http://127.0.0.1:8080":        true,
		"http://[::1]:8080":            true,
		"http://id.example":            false,
		"http://localhost":             false, // A name can resolve to any machine.
		"http://127.0.0.1@id.example/": false,
		"ftp://127.0.0.1":              false,
		"id.example":                   false,
		"https://id.example/%zz":       false,
	} {
		if got := isSecure(address); got != secure {
			t.Errorf("isSecure(%q) = %v", address, got)
		}
	}
}
