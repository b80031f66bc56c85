// Package packaging compiles Skein and makes the packages that machines install. The other files of this folder go into those packages.
//
// cmd/release and cmd/install both use it, in the root of the repository. It runs on Linux, macOS and Windows, and needs no program but go.
// It must stay quick to compile, so it imports neither the daemon nor the command line: test/arch checks that.
package packaging

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"skein/cmd/cli/upgrade/manifest"
)

const (
	// ChecksumsName is that of the file which lists the others of a release, as sha256sum does.
	ChecksumsName = "SHA256SUMS"
	// DefaultMaintainer is whom the packages name unless the releaser says otherwise.
	DefaultMaintainer = "Skein maintainers <root@localhost>"
)

// Options describe a release.
type Options struct {
	// Version may be empty. It then comes from the commit's tag or time.
	Version    string
	Maintainer string
	GzipLevel  int
	// Dir gets the release in the end.
	Dir string
	// FromClone marks a release that its user has built for this computer alone.
	FromClone bool
}

// Build is a release in the making. Its files are gathered in a temporary directory, so a build that fails leaves the former release as it was.
type Build struct {
	Options
	// Time is that of the source, and of all files in the packages.
	Time time.Time

	source Source
	work   string
	files  []manifest.File
}

// ParseArchs reads the value of a flag -arch.
func ParseArchs(list string) ([]string, error) {
	archs := strings.Split(list, ",")
	for _, arch := range archs {
		if !slices.Contains(manifest.Archs, arch) {
			return nil, fmt.Errorf("-arch %q: want amd64 or arm64", arch)
		}
	}
	slices.Sort(archs)
	return slices.Compact(archs), nil
}

// Begin starts a build. The caller closes it.
func Begin(options Options) (*Build, error) {
	b := &Build{Options: options}
	var err error
	b.source, err = ReadSource(".")
	if err != nil {
		return nil, err
	}
	b.Time, err = sourceTime()
	if err != nil {
		return nil, err
	}
	b.Version, err = chooseVersion(options.Version, commitTag(), b.source.Version, b.Time)
	if err != nil {
		return nil, err
	}
	b.Dir, err = filepath.Abs(options.Dir)
	if err != nil {
		return nil, err
	}
	// Publish renames the files, so they must be on the same file system.
	b.work = filepath.Join(b.Dir, ".build")
	// A build that was interrupted has left its files there.
	if err := b.Close(); err != nil {
		return nil, err
	}
	return b, os.MkdirAll(b.Path(""), 0o755)
}

// Close removes all that was not published.
func (b *Build) Close() error { return os.RemoveAll(b.work) }

// Path returns where a file of the release lies until it is published.
func (b *Build) Path(name string) string { return filepath.Join(b.work, "out", name) }

// BinaryName returns the name of the program for a system in the release. That for Linux is both server and client.
func (b *Build) BinaryName(system, arch string) string {
	switch system {
	case "linux":
		return fmt.Sprintf("skein_%s_%s", b.Version, arch)
	case "windows":
		return fmt.Sprintf("skein_%s_windows_%s.exe", b.Version, arch)
	}
	return fmt.Sprintf("skein_%s_%s_%s", b.Version, system, arch)
}

// Compile adds the program for a system to the release. The same code and version give the same bytes, in any directory and at any commit.
// The binary is stripped, so the compiler need not write debugging information.
func (b *Build) Compile(system, arch string) error {
	_, err := Run(targetEnv(system, arch), "go", "build", "-trimpath", "-buildvcs=false", "-gcflags=all=-dwarf=false",
		"-ldflags=-s -w -X main.version="+b.Version, "-o", b.Path(b.BinaryName(system, arch)), "./cmd/skein")
	return err
}

func targetEnv(system, arch string) []string {
	return []string{"CGO_ENABLED=0", "GOOS=" + system, "GOARCH=" + arch}
}

// Publish writes the manifest, moves all files into Dir, and lists their checksums. It returns the paths of those files.
func (b *Build) Publish() (paths []string, _ error) {
	content := manifest.Manifest{Version: b.Version, FeatureLevel: b.source.FeatureLevel, Files: b.files, FromClone: b.FromClone}
	if err := WriteJSON(b.Path(manifest.Name), content); err != nil {
		return nil, err
	}
	if err := removeRelease(b.Dir); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(b.Path(""))
	if err != nil {
		return nil, err
	}
	var sums []byte
	for _, entry := range entries {
		to := filepath.Join(b.Dir, entry.Name())
		if err := os.Rename(b.Path(entry.Name()), to); err != nil {
			return nil, err
		}
		sum, err := manifest.Checksum(to)
		if err != nil {
			return nil, err
		}
		sums = fmt.Appendf(sums, "%s  %s\n", sum, entry.Name())
		paths = append(paths, to)
	}
	return paths, os.WriteFile(filepath.Join(b.Dir, ChecksumsName), sums, 0o644)
}

// removeRelease deletes the versioned files of an earlier release. The directory may have files of its owner too, so it goes by the list of checksums.
func removeRelease(dir string) error {
	sums, _ := os.ReadFile(filepath.Join(dir, ChecksumsName)) // There may be none.
	for _, name := range strings.Fields(string(sums)) {
		if !strings.HasPrefix(name, "skein_") || name != filepath.Base(name) {
			continue
		}
		if err := os.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// Run runs a program with more variables in its environment, and returns its output.
func Run(env []string, name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Env = append(os.Environ(), env...)
	return outputOf(cmd)
}

func outputOf(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

// WriteJSON writes a value for people and programs to read.
func WriteJSON(path string, value any) error {
	text, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(text, '\n'), 0o644)
}
