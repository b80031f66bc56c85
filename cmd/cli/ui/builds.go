package ui

import (
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/moby/moby/api/types/jsonstream"

	"skein/cmd/cli/daemon"
	"skein/runtime/build/client"
	"skein/runtime/errkind"
)

// Bounds of an uploaded context. static/views/builds.js has them too.
const (
	maxContextBytes = 1 << 30
	maxContextFiles = 20_000
)

// build builds from a URL or from uploaded files, never from files of this machine. It answers in the messages of a pull.
func (s *server) build(w http.ResponseWriter, r *http.Request) error {
	dir, err := os.MkdirTemp("", "skein-build-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	r.Body = http.MaxBytesReader(w, r.Body, maxContextBytes)
	if err := receive(r, dir); err != nil {
		return errkind.Invalid("receive the build context, of at most 1 GiB: %v", err)
	}
	query := r.URL.Query()
	o := client.Options{Context: dir, Tags: query["tag"], Target: query.Get("target"), Credentials: daemon.Logins(s.config)}
	if remote := query.Get("url"); remote != "" {
		if !strings.HasPrefix(remote, "https://") && !strings.HasPrefix(remote, "http://") {
			return errkind.Invalid("invalid build context %.200q: want the http or https URL of a Git repository or an archive", remote)
		}
		o.Context = remote
		if text, err := os.ReadFile(filepath.Join(dir, "Dockerfile")); err == nil {
			o.Dockerfile, o.Stdin = "-", strings.NewReader(string(text))
		}
	}
	out := progress{w}
	_, err = client.Build(r.Context(), s.docker, o, out, "plain")
	return out.finish(err)
}

// receive writes the parts of a form into dir. The name of each is its escaped path.
func receive(r *http.Request, dir string) error {
	parts, err := r.MultipartReader()
	if err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for range maxContextFiles + 1 {
		part, err := parts.NextPart()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = receiveFile(root, part)
		}
		if err != nil {
			return err
		}
	}
	return fmt.Errorf("it has more than %d files: use skein build", maxContextFiles)
}

func receiveFile(root *os.Root, part *multipart.Part) error {
	const mode = 0o755 // browsers send none; Docker does the same on Windows
	name, err := url.PathUnescape(part.FormName())
	if err != nil {
		return err
	}
	if err := root.MkdirAll(filepath.Dir(name), mode); err != nil {
		return err
	}
	f, err := root.Create(name)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, part)
	for ; err == nil && name != "."; name = filepath.Dir(name) { // whatever the umask is
		err = root.Chmod(name, mode)
	}
	return errors.Join(err, f.Close())
}

func (s *server) builds(w http.ResponseWriter, r *http.Request) error {
	list, err := client.History(r.Context(), s.docker)
	if err != nil {
		return err
	}
	return writeJSON(w, list)
}

func (s *server) buildLog(w http.ResponseWriter, r *http.Request) error {
	out := progress{w}
	return out.finish(client.Replay(r.Context(), s.docker, r.PathValue("id"), out))
}

// progress sends each write as a message.
type progress struct{ w http.ResponseWriter }

func (p progress) Write(text []byte) (int, error) {
	return len(text), writeJSON(flushing{p.w}, jsonstream.Message{Stream: string(text)})
}

func (p progress) finish(err error) error {
	if err == nil {
		return nil
	}
	return writeJSON(p.w, jsonstream.Message{Error: &jsonstream.Error{Message: err.Error()}})
}
