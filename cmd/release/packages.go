package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"skein/cmd/daemon"
)

// nfpm is run and not imported, so that its modules stay out of ours.
const nfpm = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0"

func (r *release) writeUnit(binary string) error {
	return writeFile(filepath.Join(r.tree, "lib/systemd/system/skein.service"), []byte(daemon.Unit(binary)))
}

// writeHostFiles adds what keeps the host's own programs away from Skein's devices.
func (r *release) writeHostFiles() error {
	return os.CopyFS(filepath.Join(r.tree, "lib"), os.DirFS("cmd/release/packaging/host"))
}

// writePackage writes the tree as a .deb or an .rpm, as the file's name says.
func (r *release) writePackage(file, arch string) error {
	env := []string{"ARCH=" + arch, "VERSION=" + r.version, "MAINTAINER=" + r.maintainer, "TREE=" + r.tree, fmt.Sprint("SOURCE_DATE_EPOCH=", r.time.Unix())}
	template, err := os.ReadFile("cmd/release/packaging/nfpm.yaml")
	if err != nil {
		return err
	}
	// nfpm expands no variable in the field "compression".
	config := filepath.Join(filepath.Dir(r.tree), "nfpm.yaml")
	if err := writeFile(config, bytes.ReplaceAll(template, []byte("${GZIP_LEVEL}"), fmt.Append(nil, r.gzipLevel))); err != nil {
		return err
	}
	_, err = command(env, "go", "run", nfpm, "package", "--config", config, "--target", file)
	return err
}

// writeArchive writes the tree below the directory top. It has no entries for directories, which would change the modes of those in /usr/local.
func (r *release) writeArchive(file, top string) error {
	f, err := os.Create(file)
	if err != nil {
		return err
	}
	z, err := gzip.NewWriterLevel(f, r.gzipLevel)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	w := tar.NewWriter(z)
	tree := os.DirFS(r.tree)
	err = fs.WalkDir(tree, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		h := &tar.Header{Name: path.Join(top, name), Size: int64(len(data)), Mode: 0o644, ModTime: r.time}
		if path.Dir(name) == "bin" {
			h.Mode = 0o755
		}
		if err := w.WriteHeader(h); err != nil {
			return err
		}
		_, err = w.Write(data)
		return err
	})
	return errors.Join(err, w.Close(), z.Close(), f.Close())
}
