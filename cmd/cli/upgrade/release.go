package upgrade

import (
	"context"
	"crypto/sha256"
	"debug/elf"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"skein/manager/api"
)

// ManifestFile is the name of the Release in a release's directory.
const ManifestFile = "release.json"

// Release is a version of Skein and the files that install it.
type Release struct {
	Version string
	// FeatureLevel is the highest that its managers know.
	FeatureLevel uint32
	Files        []File `json:",omitempty"`

	dir string
}

// File installs a release on one kind of machine.
type File struct {
	Name   string
	Arch   string // as Go calls it
	Format string // "binary", "deb" or "rpm"
	SHA256 string
}

// OpenRelease reads a directory that cmd/release wrote, or asks a binary what it is.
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
	manifest := filepath.Join(path, ManifestFile)
	b, err := os.ReadFile(manifest)
	if err != nil {
		return nil, fmt.Errorf("%w: name the directory of a release, or a skein binary", err)
	}
	r := &Release{dir: path}
	if json.Unmarshal(b, r) != nil || r.Version == "" || r.FeatureLevel == 0 {
		return nil, fmt.Errorf("%s is damaged: get the release again", manifest)
	}
	return r, nil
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
	// Versions that cannot describe themselves know this level at most.
	r := &Release{Version: version, FeatureLevel: api.LevelDeploys - 1, dir: filepath.Dir(path)}
	if out, err := exec.CommandContext(ctx, path, "upgrade", "--describe").Output(); err == nil {
		if err := json.Unmarshal(out, r); err != nil {
			return nil, fmt.Errorf("ask %s for its feature level: %w", path, err)
		}
	}
	sum, err := Checksum(path)
	arch := map[elf.Machine]string{elf.EM_X86_64: "amd64", elf.EM_AARCH64: "arm64"}[f.Machine]
	r.Files = []File{{Name: filepath.Base(path), Arch: arch, Format: "binary", SHA256: sum}}
	return r, err
}

func (r *Release) file(arch, format string) (File, error) {
	for _, f := range r.Files {
		if f.Arch == arch && f.Format == format && filepath.IsLocal(f.Name) {
			return f, nil
		}
	}
	return File{}, fmt.Errorf("version %s comes without a %q file for %q: name the directory of a release that has one", r.Version, format, arch)
}

func (r *Release) path(f File) string { return filepath.Join(r.dir, f.Name) }

func (r *Release) verify(f File) error {
	sum, err := Checksum(r.path(f))
	if err == nil && sum != f.SHA256 {
		err = fmt.Errorf("%s has the wrong checksum: get the release again", r.path(f))
	}
	return err
}

// Checksum is the SHA-256 of a file, in hexadecimal.
func Checksum(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	h := sha256.New()
	_, err = io.Copy(h, f)
	return fmt.Sprintf("%x", h.Sum(nil)), err
}
