package build_test

import (
	"archive/tar"
	"bytes"
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"

	"skein/runtime/build"
)

// archive makes a tar of files by name.
func archive(t testing.TB, files map[string]string) io.ReadCloser {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for name, text := range files {
		if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(text)), Typeflag: tar.TypeReg, ModTime: time.Unix(1, 0)}); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(w, text); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return io.NopCloser(&b)
}

// TestRequest builds as clients without BuildKit do: a tar comes with the request.
func TestRequest(t *testing.T) {
	n := withBase(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var log strings.Builder
	value := "given"
	id, err := n.Build(ctx, build.Request{
		Context: archive(t, files{"sub/Dockerfile": "FROM base\nARG A\nCOPY a /\nRUN cat /a; echo $A", "a": "hello from a;"}), Dockerfile: "sub/Dockerfile",
		Tags: []string{"shop/app:1"}, Args: map[string]*string{"A": &value, "B": nil}, Labels: files{"l": "v"},
	}, build.Progress{Text: &log})
	if err != nil || !strings.Contains(log.String(), "hello from a;given") {
		t.Fatalf("%v\n%s", err, &log)
	}
	if img := n.image(t, "shop/app:1"); img.ID.String() != id || img.Labels["l"] != "v" {
		t.Errorf("image %s with labels %v, want %s", img.ID, img.Labels, id)
	}
	uploaded := make(chan error, 1)
	go func() {
		_, err := n.Build(ctx, build.Request{ID: "upload-request:b1", Context: archive(t, files{"Dockerfile": "FROM base\nRUN echo uploaded"})}, build.Progress{})
		uploaded <- err
	}()
	if _, err := n.Build(ctx, build.Request{ID: "b1", Remote: "upload-request"}, build.Progress{Text: &log}); err != nil || !strings.Contains(log.String(), "\nuploaded\n") {
		t.Errorf("context by a second request: %v\n%s", err, &log)
	}
	if err := <-uploaded; err != nil {
		t.Errorf("upload: %v", err)
	}
	log.Reset()
	_, err = n.Build(ctx, build.Request{Context: archive(t, files{"Dockerfile": "FROM base\nRUN exit 5"})}, build.Progress{Text: &log})
	if err == nil || !strings.HasPrefix(err.Error(), "Dockerfile:2: ") || !strings.HasSuffix(err.Error(), "' returned a non-zero code: 5") {
		t.Errorf("%v, want the place and the exit code", err)
	}
}

// TestIgnoredInTar: clients send the Dockerfile and .dockerignore even if the latter lists them.
func TestIgnoredInTar(t *testing.T) {
	n := withBase(t)
	for _, c := range []struct{ head, ignore, want string }{
		{"", "*.log", ".dockerignore a build.txt"},
		{"", "\ufeff*.txt\r\n", ".dockerignore a"},
		{"# syntax=docker/dockerfile:1\n", "*\n!a", "a"},
	} {
		var log strings.Builder
		content := files{"build.txt": c.head + "FROM base\nCOPY . /x\nRUN cd /x; echo has $(for f in .d* *; do [ -e $f ] && echo $f; done)", ".dockerignore": c.ignore, "a": ""}
		_, err := n.Build(t.Context(), build.Request{Context: archive(t, content), Dockerfile: "./build.txt"}, build.Progress{Text: &log})
		if err != nil || !strings.Contains(log.String(), "\nhas "+c.want+"\n") {
			t.Errorf(".dockerignore %q: want the files %s: %v\n%s", c.ignore, c.want, err, &log)
		}
	}
}

func TestClassicOutput(t *testing.T) {
	n := withBase(t)
	run := func(dockerfile string) (string, error) {
		var log strings.Builder
		_, err := n.Build(t.Context(), build.Request{Context: archive(t, files{"Dockerfile": dockerfile})}, build.Progress{Text: &log})
		return log.String(), err
	}
	for _, want := range []string{"\x1b[91mred\n\x1b[0m", " ---> Using cache\n"} {
		if log, err := run("FROM base\nRUN echo red >&2"); err != nil || !strings.Contains(log, "Step 2/2 : RUN echo red >&2\n") || !strings.Contains(log, want) {
			t.Errorf("%q, %v; want the step and %q", log, err, want)
		}
	}
	if log, err := run("FROM base\nRUNN x"); log != "" || !errdefs.IsInvalidArgument(err) {
		t.Errorf("%q, %v; want a refusal before any output", log, err)
	}
}
