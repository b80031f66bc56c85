package route

import (
	"regexp"
	"testing"
)

var pathPatterns = map[string]string{
	"":                       "/",
	"/":                      "/",
	"*":                      "/*",
	"/cart/":                 "/cart/",
	"/api/v2/line_items":     "/api/v2/line_items",
	"/site-map.xml":          "/site-map.xml",
	"/orders/1234/edit":      "/orders/*/edit",
	"/reset/aB3x":            "/reset/*",
	"/users/ann@shop.test":   "/users/*",
	"/abcdefghijklmnopqrst":  "/abcdefghijklmnopqrst",
	"/abcdefghijklmnopqrstu": "/*",
	"/v12":                   "/*",
	"/a/b/c/d/e":             "/a/b/c/*",
	"/a\x1b[2Jb/c\nd/é":      "/*/*/*",
}

func TestPathPattern(t *testing.T) {
	for path, want := range pathPatterns {
		if got := PathPattern(path); got != want {
			t.Errorf("%q: got %q, want %q", path, got, want)
		}
	}
}

func FuzzPathPattern(f *testing.F) {
	for path := range pathPatterns {
		f.Add(path)
	}
	harmless := regexp.MustCompile(`^(/([a-z_.-]{0,20}|v[0-9]|\*)){1,3}(/\*)?$`)
	f.Fuzz(func(t *testing.T, path string) {
		pattern := PathPattern(path)
		if !harmless.MatchString(pattern) {
			t.Errorf("%q gives %q", path, pattern)
		}
		if again := PathPattern(pattern); again != pattern {
			t.Errorf("%q gives %q, and that gives %q", path, pattern, again)
		}
	})
}
