package skeinapi

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"skein/manager/api/endpoint"
)

// ask stands for the gateway.
func ask(h Handlers, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	row, ref := endpoint.Find(r.Method, r.URL.Path)
	h[row](Request{Ref: ref, Query: r.URL.Query(), HTTP: r, Writer: w})
	return w
}

func TestStaysInTheVolume(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := errors.Join(
		os.MkdirAll("v/sub", 0o755), os.WriteFile("v/sub/a", []byte("inside"), 0o600), os.WriteFile("other", []byte("private"), 0o600),
		os.Symlink(dir+"/other", "v/link"), os.Symlink("..", "v/up"), unix.Mkfifo("v/pipe", 0o600),
	); err != nil {
		t.Fatal(err)
	}
	h := New(Config{OpenVolume: os.OpenRoot})
	for _, c := range []struct {
		path string
		code int
		want string
	}{
		{"files", 200, `"Target":".."`},
		{"files?path=/sub", 200, `"Name":"a","Mode":"-rw-------","Size":6`},
		{"file?path=sub/a", 200, "inside"},
		{"file?path=../other", 404, "has no file"},
		{"file?path=link", 400, "no regular file"},
		{"file?path=up/other", 400, "escapes"},
		{"files?path=up", 400, "escapes"},
		{"file?path=pipe", 400, "no regular file"},
		{"files?path=pipe", 400, "not a directory"},
	} {
		w := ask(h, httptest.NewRequest("GET", "/skein/volumes/v/"+c.path, nil))
		if w.Code != c.code || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%s: %d %s, want %d %s", c.path, w.Code, w.Body, c.code, c.want)
		}
	}
}
