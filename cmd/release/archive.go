package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"maps"
	"os"
	"path"

	"skein/cmd/release/packaging"
)

// writeArchive adds the .tar.gz of an architecture, which is unpacked into /usr/local.
// It has no entries for directories, which would change the modes of those that are there.
func writeArchive(build *packaging.Build, arch string, extra packaging.Tree) error {
	tree, err := build.Tree(arch, "/usr/local")
	if err != nil {
		return err
	}
	maps.Copy(tree, extra)
	var archive bytes.Buffer
	z, err := gzip.NewWriterLevel(&archive, build.GzipLevel)
	if err != nil {
		return err
	}
	w := tar.NewWriter(z)
	top := build.BinaryName("linux", arch)
	for _, name := range tree.Names() {
		header := &tar.Header{Name: path.Join(top, name), Size: int64(len(tree[name])), Mode: int64(tree.Mode(name)), ModTime: build.Time}
		if err := w.WriteHeader(header); err != nil {
			return err
		}
		if _, err := w.Write(tree[name]); err != nil {
			return err
		}
	}
	if err := errors.Join(w.Close(), z.Close()); err != nil {
		return err
	}
	return os.WriteFile(build.Path(top+".tar.gz"), archive.Bytes(), 0o644)
}
