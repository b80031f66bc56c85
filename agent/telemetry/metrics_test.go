package telemetry

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"skein/manager/api/metric"
)

func TestWhoIsServed(t *testing.T) {
	const here, there = "127.0.0.1:1", "192.0.2.1:1"
	for _, c := range []struct {
		token, sent, from, url string
		want                   int
	}{
		{"", "", here, "localhost:2378/metrics", 200},
		{"", "", "[::1]:1", "[::1]:2378/metrics", 200},
		{"", "", here, "page.test/metrics", 403},
		{"", "", there, "localhost/metrics", 403},
		{"right", "", here, "localhost/metrics", 401},
		{"right", "wrong", there, "node/metrics", 401},
		{"right", "right", there, "node/metrics", 200},
		{"right", "right", there, "node/metrics/", 404},
		{"right", "", there, "node/up", 200},
		{"", "", there, "node/down", 503},
	} {
		s := New(Config{
			Token: c.token, Logger: slog.Default(), Checks: map[string]func() bool{"/up": func() bool { return true }, "/down": func() bool { return false }},
			Collect: func(_ context.Context, set *metric.Set) {
				for range 2 {
					set.Add("things", "Things.", 1, "name", "a\"\n\xff", "stack", "")
				}
			},
		})
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "http://"+c.url, nil)
		r.RemoteAddr = c.from
		r.Header.Set("Authorization", "Bearer "+c.sent)
		s.ServeHTTP(w, r)
		if shown := strings.Contains(w.Body.String(), `things{name="a\"\n?"} 2`); w.Code != c.want || shown != (c.want == 200 && r.URL.Path == "/metrics") {
			t.Errorf("%+v: status %d, metrics shown: %v", c, w.Code, shown)
		}
	}
}

func TestReadToken(t *testing.T) {
	const token = "0123456789abcdef"
	path := filepath.Join(t.TempDir(), "token")
	for text, problem := range map[string]string{
		"\ufeff" + token + "\r\n": "", "\xff\xfe" + strings.Join(strings.Split(token, ""), "\x00") + "\x00": "",
		"": "one word", token + "\n" + token: "one word", strings.Repeat(token, 100): "one word",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadToken(path); problem == "" && got != token || problem != "" && (err == nil || !strings.Contains(err.Error(), problem)) {
			t.Errorf("%.40q: got %q, %v", text, got, err)
		}
	}
}
