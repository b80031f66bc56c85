package client

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/session/upload/uploadprovider"
	"github.com/tonistiigi/fsutil"
)

// addContext has the build read its files: the context, the Dockerfile and further contexts. release removes what had to be written for that.
func addContext(opt *client.SolveOpt, o Options) (release func(), err error) {
	s := sources{opt: opt, skipDir: o.SkipDir}
	defer func() {
		if err != nil {
			s.release()
		}
	}()
	opt.LocalMounts = map[string]fsutil.FS{}
	dockerfile, in := o.Dockerfile, bufio.NewReader(orEmpty(o.Stdin))
	switch {
	case o.Context == "-" && dockerfile == "-":
		return nil, errors.New("standard input can't be both the build context and the Dockerfile")
	case o.Context == "-" && isArchive(in):
		up := uploadprovider.New()
		opt.FrontendAttrs["context"] = up.Add(io.NopCloser(in))
		opt.Session = append(opt.Session, up)
	case o.Context == "-":
		if dockerfile != "" {
			return nil, errors.New("standard input holds a Dockerfile, and --file names another: leave one out, or name a directory as the context")
		}
		dockerfile = "-"
		err = s.empty("context")
	case isRemote(o.Context):
		opt.FrontendAttrs["context"] = o.Context
	default:
		if err = isDir(o.Context); err == nil {
			err = s.dir("context", o.Context)
		}
		opt.SharedKey = sharedKey(o.Context)
	}
	if err != nil {
		return nil, err
	}
	if err := s.dockerfile(o.Context, dockerfile, in); err != nil {
		return nil, err
	}
	for name, where := range o.Contexts {
		if isRemote(where) || strings.Contains(where, "://") || strings.HasPrefix(where, "target:") {
			opt.FrontendAttrs["context:"+name] = where
			continue
		}
		if err := isDir(where); err != nil {
			return nil, fmt.Errorf("--build-context %s: %w", name, err)
		}
		if err := s.dir(name, where); err != nil {
			return nil, err
		}
		opt.FrontendAttrs["context:"+name] = "local:" + name
	}
	return s.release, nil
}

func orEmpty(r io.Reader) io.Reader {
	if r == nil {
		return strings.NewReader("")
	}
	return r
}

// sources collects the directories that the session serves.
type sources struct {
	opt     *client.SolveOpt
	temp    []string
	skipDir func(name string) bool
}

func (s *sources) release() {
	for _, d := range s.temp {
		_ = os.RemoveAll(d) // a temporary directory
	}
}

func (s *sources) dir(name, path string) error {
	fs, err := fsutil.NewFS(path)
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	if s.skipDir != nil {
		fs = skippingFS{FS: fs, skipDir: s.skipDir}
	}
	s.opt.LocalMounts[name] = fs
	return nil
}

func (s *sources) empty(name string) error {
	dir, err := os.MkdirTemp("", "skein-build-")
	if err != nil {
		return err
	}
	s.temp = append(s.temp, dir)
	return s.dir(name, dir)
}

// dockerfile serves the Dockerfile. It may lie outside of the context.
func (s *sources) dockerfile(context, file string, in io.Reader) error {
	attrs := s.opt.FrontendAttrs
	switch {
	case file == "-":
		b, err := io.ReadAll(in)
		if err != nil {
			return fmt.Errorf("read the Dockerfile from standard input: %w", err)
		}
		if err := s.empty("dockerfile"); err != nil {
			return err
		}
		attrs["dockerfilekey"] = "dockerfile" // also with a remote context
		return os.WriteFile(filepath.Join(s.temp[len(s.temp)-1], "Dockerfile"), b, 0o600)
	case attrs["context"] != "" && !filepath.IsAbs(file): // within what the daemon fetches
		if file != "" {
			attrs["filename"] = file
		}
		return nil
	case file == "":
		file = filepath.Join(context, "Dockerfile")
	}
	if _, err := os.Stat(file); err != nil {
		return fmt.Errorf("find the Dockerfile: %w: write one, or name it with --file", err)
	}
	attrs["filename"] = filepath.Base(file)
	if attrs["context"] != "" {
		attrs["dockerfilekey"] = "dockerfile"
	}
	return s.dir("dockerfile", filepath.Dir(file))
}

// sharedKey lets builds from one directory send only what changed since the last one.
func sharedKey(dir string) string {
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	host, _ := os.Hostname() // several clients may use one daemon
	sum := sha256.Sum256([]byte(host + "\x00" + dir))
	return hex.EncodeToString(sum[:])
}

// isRemote reports whether the daemon has to fetch a context itself.
func isRemote(c string) bool {
	for _, p := range []string{"http://", "https://", "git://", "ssh://", "git@", "github.com/"} {
		if strings.HasPrefix(c, p) {
			return true
		}
	}
	return false
}

// isArchive looks at the first bytes: a tar, plain or compressed.
func isArchive(r *bufio.Reader) bool {
	head, _ := r.Peek(512) // a shorter input is a Dockerfile, or compressed
	for _, magic := range []string{"\x1f\x8b\x08", "BZh", "\xfd7zXZ\x00", "\x28\xb5\x2f\xfd"} {
		if bytes.HasPrefix(head, []byte(magic)) {
			return true
		}
	}
	return len(head) == 512 && string(head[257:262]) == "ustar"
}
