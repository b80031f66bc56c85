package packaging

import (
	"embed"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"skein/cmd/cli/upgrade/manifest"
)

// nfpm is run and not imported, so that its modules stay out of ours.
const nfpm = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0"

// controlFiles are nfpm's configuration and the scripts that it names.
//
//go:embed nfpm.yaml postinst prerm postrm templates
var controlFiles embed.FS

const (
	zshCompletion         = "share/zsh/site-functions/_skein"
	zshCompletionOnDebian = "share/zsh/vendor-completions/_skein"
)

// Package adds the .deb and the .rpm of an architecture to the release, with the extra files in them.
// They and the binary are what "skein machine add" and "skein upgrade" install.
func (b *Build) Package(arch string, extra Tree) error {
	tree, err := b.Tree(arch, "/usr")
	if err != nil {
		return err
	}
	maps.Copy(tree, extra)
	dir := filepath.Join(b.work, "nfpm-"+arch)
	if err := b.stage(dir, tree); err != nil {
		return err
	}
	binary := b.BinaryName("linux", arch)
	if err := b.addToManifest(binary, arch, "binary"); err != nil {
		return err
	}
	for _, format := range []string{"deb", "rpm"} {
		name := binary + "." + format
		cmd := exec.Command("go", "run", nfpm, "package", "--config", "nfpm.yaml", "--target", b.Path(name))
		cmd.Dir = dir
		cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0", "ARCH="+arch, "VERSION="+b.Version, "MAINTAINER="+b.Maintainer,
			fmt.Sprint("SOURCE_DATE_EPOCH=", b.Time.Unix()))
		if _, err := outputOf(cmd); err != nil {
			return err
		}
		if err := b.addToManifest(name, arch, format); err != nil {
			return err
		}
	}
	return nil
}

func (b *Build) addToManifest(name, arch, format string) error {
	sum, err := manifest.Checksum(b.Path(name))
	b.files = append(b.files, manifest.File{Name: name, Arch: arch, Format: format, SHA256: sum})
	return err
}

// stage writes all that nfpm reads into a directory. The configuration has only relative paths, which are the same on every system.
func (b *Build) stage(dir string, tree Tree) error {
	staged := Tree{}
	if err := staged.addFiles(".", controlFiles); err != nil {
		return err
	}
	// nfpm expands no variable in the field "compression".
	config := strings.ReplaceAll(string(staged["nfpm.yaml"]), "${GZIP_LEVEL}", fmt.Sprint(b.GzipLevel))
	staged["nfpm.yaml"] = []byte(config + listContents(tree))
	for name, content := range tree {
		staged["usr/"+name] = content
	}
	for name, content := range staged {
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(file, content, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// listContents returns the lines that continue the list "contents" at the end of nfpm.yaml.
func listContents(tree Tree) string {
	var lines strings.Builder
	// An .rpm removes only the directories that it lists.
	ownDirs := map[string]bool{}
	for _, name := range tree.Names() {
		for dir := path.Dir(name); strings.HasPrefix(dir, "share/doc/skein"); dir = path.Dir(dir) {
			ownDirs[dir] = true
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(ownDirs)) {
		fmt.Fprintf(&lines, "  - {dst: %q, type: dir}\n", "/usr/"+dir)
	}
	listFile := func(name, destination, packager string) {
		fmt.Fprintf(&lines, "  - {src: %q, dst: %q, packager: %q, file_info: {mode: %#o}}\n", "usr/"+name, "/usr/"+destination, packager, uint32(tree.Mode(name)))
	}
	for _, name := range tree.Names() {
		if name == zshCompletion {
			listFile(name, zshCompletionOnDebian, "deb")
			listFile(name, name, "rpm")
		} else {
			listFile(name, name, "")
		}
	}
	return lines.String()
}
