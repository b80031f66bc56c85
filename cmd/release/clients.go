package main

import (
	_ "embed" // install.sh
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

//go:embed install.sh
var installer []byte

// buildClients builds the command line for the systems that cannot be nodes.
func (r *release) buildClients(arch string) error {
	for _, system := range r.clients {
		name := "skein_" + r.version + "_" + system + "_" + arch
		if system == "windows" {
			name += ".exe"
		}
		if err := r.compile([]string{"CGO_ENABLED=0", "GOOS=" + system, "GOARCH=" + arch}, filepath.Join(r.out, name)); err != nil {
			return err
		}
	}
	return nil
}

func (r *release) writeInstaller() error {
	return writeFile(filepath.Join(r.out, "install.sh"), installer)
}

// sign signs the checksums if there is a key. The signature of an earlier release goes in any case.
func (r *release) sign(sums string) error {
	if err := os.Remove(sums + ".sig"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if r.key == "" {
		return nil
	}
	_, err := command(nil, "ssh-keygen", "-Y", "sign", "-n", "skein-release", "-f", r.key, sums)
	return err
}
