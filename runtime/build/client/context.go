package client

import (
	"bufio"
	"bytes"
	"cmp"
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
	"github.com/moby/buildkit/util/staticfs"
	"github.com/moby/patternmatcher/ignorefile"
	"github.com/tonistiigi/fsutil"
	"github.com/tonistiigi/fsutil/types"

	"skein/runtime/textfile"
)

const ignoreFile = ".dockerignore"

// addContext has the build read its files: the context, the Dockerfile and further contexts.
func addContext(opt *client.SolveOpt, o Options) (err error) {
	s := sources{opt: opt, skipDir: o.SkipDir}
	opt.LocalMounts = map[string]fsutil.FS{}
	dockerfile, in := o.Dockerfile, bufio.NewReader(orEmpty(o.Stdin))
	switch {
	case o.Context == "-" && dockerfile == "-":
		return errors.New("standard input can't be both the build context and the Dockerfile")
	case o.Context == "-" && isArchive(in):
		up := uploadprovider.New()
		opt.FrontendAttrs["context"] = up.Add(io.NopCloser(in))
		opt.Session = append(opt.Session, up)
	case o.Context == "-":
		if dockerfile != "" {
			return errors.New("standard input holds a Dockerfile, and --file names another: leave one out, or name a directory as the context")
		}
		dockerfile = "-"
		opt.LocalMounts["context"] = staticfs.NewFS()
	case isRemote(o.Context):
		opt.FrontendAttrs["context"] = o.Context
	default:
		if err = isDir(o.Context); err == nil {
			err = s.dir("context", o.Context)
		}
		opt.SharedKey = sharedKey(o.Context)
	}
	if err != nil {
		return err
	}
	if err := s.dockerfile(o.Context, dockerfile, in); err != nil {
		return err
	}
	for name, where := range o.Contexts {
		if isFetchedContext(where) {
			opt.FrontendAttrs["context:"+name] = where
			continue
		}
		if err := isDir(where); err != nil {
			return fmt.Errorf("--build-context %s: %w", name, err)
		}
		if err := s.furtherContext(name, where); err != nil {
			return fmt.Errorf("--build-context %s: %w", name, err)
		}
		opt.FrontendAttrs["context:"+name] = "local:" + name
	}
	return nil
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
	skipDir func(path string) bool
}

func (s *sources) dir(name, path string) error {
	fs, err := fsutil.NewFS(path)
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	if s.skipDir != nil {
		fs = skippingFS{FS: fs, root: path, skipDir: s.skipDir}
	}
	s.opt.LocalMounts[name] = fs
	return nil
}

// isFetchedContext reports whether a further context is no folder of this machine.
func isFetchedContext(where string) bool {
	return isRemote(where) || strings.Contains(where, "://") || strings.HasPrefix(where, "target:")
}

// furtherContext serves a directory without what its .dockerignore lists. BuildKit would read that file itself, but only as UTF-8.
func (s *sources) furtherContext(name, path string) error {
	if err := s.dir(name, path); err != nil {
		return err
	}

	text, err := readIgnoreFile(filepath.Join(path, ignoreFile))
	if err != nil {
		return err
	}
	patterns, err := ignorefile.ReadAll(bytes.NewReader(text))
	if err != nil {
		return err
	}

	s.opt.LocalMounts[name], err = fsutil.NewFilterFS(s.opt.LocalMounts[name], &fsutil.FilterOpt{ExcludePatterns: patterns})
	return err
}

// dockerfile serves the Dockerfile as UTF-8. It may lie outside of the context.
func (s *sources) dockerfile(context, file string, in io.Reader) error {
	attrs := s.opt.FrontendAttrs
	isFetched := attrs["context"] != "" // by the daemon
	if isFetched && file != "-" && !filepath.IsAbs(file) {
		if file != "" {
			attrs["filename"] = file
		}
		return nil
	}

	file = cmp.Or(file, filepath.Join(context, "Dockerfile"))
	name, text, err := readDockerfile(file, in)
	if err != nil {
		return err
	}

	// BuildKit keeps the CR of each line in a here-document, where a shell takes it for a part of the last word.
	served := staticfs.NewFS()
	served.Add(name, &types.Stat{}, bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")))
	s.opt.LocalMounts["dockerfile"] = served
	attrs["filename"] = name
	attrs["dockerfilekey"] = "dockerfile" // also with a remote context
	if isFetched || context == "-" {
		return nil
	}

	// BuildKit prefers the patterns beside the Dockerfile. So the context's own file need not be decoded, and COPY gets its bytes.
	patterns, err := readIgnoreFile(ignoreFileOf(context, file))
	if err != nil {
		return fmt.Errorf("read the list of ignored files: %w", err)
	}
	served.Add(name+ignoreFile, &types.Stat{}, patterns)
	return nil
}

func readDockerfile(file string, in io.Reader) (name string, text []byte, err error) {
	if file == "-" {
		if text, err = textfile.Read("standard input", in); err != nil {
			return "", nil, fmt.Errorf("read the Dockerfile from standard input: %w", err)
		}
		return "Dockerfile", text, nil
	}

	if text, err = textfile.ReadFile(file); err != nil {
		return "", nil, fmt.Errorf("find the Dockerfile: %w: write one, or name it with --file", err)
	}
	return filepath.Base(file), text, nil
}

// ignoreFileOf returns the ignore file that counts for a build: the one beside its Dockerfile if that exists, else the context's.
func ignoreFileOf(context, dockerfile string) string {
	beside := cmp.Or(dockerfile, filepath.Join(context, "Dockerfile")) + ignoreFile
	if _, err := os.Stat(beside); dockerfile != "-" && !errors.Is(err, os.ErrNotExist) {
		return beside
	}
	return filepath.Join(context, ignoreFile)
}

// readIgnoreFile returns nothing for a file that does not exist.
func readIgnoreFile(path string) ([]byte, error) {
	text, err := textfile.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	return text, err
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
