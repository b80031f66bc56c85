package upgrade

import (
	"context"
	"debug/elf"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"skein/cmd/cli/upgrade/manifest"
	"skein/manager/api"
	"skein/manager/api/whois"
)

// Release is a manifest, and the directory that has its files or gets them.
type Release struct {
	manifest.Manifest

	dir string
}

// OpenRelease reads a directory that cmd/release or cmd/install wrote, or asks a binary what it is.
func OpenRelease(ctx context.Context, path string) (*Release, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("%w: name the directory of a release, or a skein binary", err)
	}
	if !info.IsDir() {
		return openBinary(ctx, path)
	}
	manifestPath := filepath.Join(path, manifest.Name)
	b, err := os.ReadFile(manifestPath)
	if err != nil {
		return nil, fmt.Errorf("%w: name the directory of a release, or a skein binary", err)
	}
	r := &Release{dir: path}
	if json.Unmarshal(b, r) != nil || r.Version == "" || r.FeatureLevel == 0 {
		return nil, fmt.Errorf("%s is damaged: get the release again", manifestPath)
	}
	if whois.IsOldVersion(r.Version) {
		return nil, tooOldError{path: path, version: r.Version}
	}
	return r, nil
}

// tooOldError refuses a release before the previous one, which neither this command line nor its daemons work beside.
type tooOldError struct{ path, version string }

func (e tooOldError) Error() string {
	return fmt.Sprintf("%s has version %s, which is too old to install: name release %s or a later one", e.path, e.version, api.PreviousRelease)
}

func openBinary(ctx context.Context, path string) (*Release, error) {
	f, err := elf.Open(path)
	if err != nil {
		return nil, fmt.Errorf("%s is not a skein binary: for a package, name the directory of its release: %w", path, err)
	}
	defer f.Close()
	out, err := exec.CommandContext(ctx, path, "--version").Output()
	if err != nil {
		return nil, fmt.Errorf("ask %s for its version: %w: for another architecture, name the directory of a release", path, err)
	}
	version, ok := strings.CutPrefix(strings.TrimSpace(string(out)), "Skein version ")
	if !ok {
		return nil, fmt.Errorf("%s is not a skein binary", path)
	}
	if whois.IsOldVersion(version) {
		return nil, tooOldError{path: path, version: version}
	}

	r := &Release{dir: filepath.Dir(path)}
	out, err = exec.CommandContext(ctx, path, "upgrade", "--describe").Output()
	if err == nil {
		err = json.Unmarshal(out, r)
	}
	if err != nil {
		return nil, fmt.Errorf("ask %s for its feature level: %w", path, err)
	}

	sum, err := manifest.Checksum(path)
	arch := map[elf.Machine]string{elf.EM_X86_64: "amd64", elf.EM_AARCH64: "arm64"}[f.Machine]
	r.Files = []manifest.File{{Name: filepath.Base(path), Arch: arch, Format: "binary", SHA256: sum}}
	return r, err
}

func (r *Release) file(arch, format string) (manifest.File, error) {
	for _, f := range r.Files {
		if f.Arch == arch && f.Format == format && filepath.IsLocal(f.Name) {
			return f, nil
		}
	}
	if command, ok := r.commandToBuild(arch); ok {
		return manifest.File{}, fmt.Errorf("this computer has no build of Skein for %s: run this in your clone, and try again: %s", arch, command)
	}
	return manifest.File{}, fmt.Errorf("version %s comes without a %q file for %q: name the directory of a release that has one", r.Version, format, arch)
}

// commandToBuild returns the command that adds an architecture to a release that was built from a clone.
// It also names the architectures that the release has, because a new build replaces the former one.
func (r *Release) commandToBuild(arch string) (command string, ok bool) {
	archs := []string{arch}
	for _, f := range r.Files {
		archs = append(archs, f.Arch)
	}
	canBeBuilt := r.FromClone && slices.Contains(manifest.Archs, arch)
	if !canBeBuilt || slices.Contains(archs[1:], arch) {
		return "", false
	}
	slices.Sort(archs)
	return "go run ./cmd/install -arch " + strings.Join(slices.Compact(archs), ","), true
}

func (r *Release) path(f manifest.File) string { return filepath.Join(r.dir, f.Name) }

func (r *Release) verify(f manifest.File) error {
	sum, err := manifest.Checksum(r.path(f))
	if err == nil && sum != f.SHA256 {
		err = fmt.Errorf("%s has the wrong checksum: get the release again", r.path(f))
	}
	return err
}
