// Package manifest is the format of release.json, which says what a release is and which files it has.
//
// The programs that build a release write it, and "skein upgrade" and "skein machine add" read it.
// It imports only the standard library, so that those programs stay quick to compile.
package manifest

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
)

const (
	// Name is that of the manifest in a release's directory.
	Name = "release.json"
	// PlaceName is that of the file in which install.sh notes the directory or URL of a release, of which it keeps only the manifest.
	PlaceName = "place"
)

// Archs are the architectures for which a release can be built.
var Archs = []string{"amd64", "arm64"}

// Manifest is a version of Skein and the files that install it.
type Manifest struct {
	Version string
	// FeatureLevel is the highest that its managers know.
	FeatureLevel uint32
	Files        []File `json:",omitempty"`
	// FromClone is set by cmd/install. Its user has the source, and can build the files that are missing.
	FromClone bool `json:",omitempty"`
}

// File installs a release on one kind of machine.
type File struct {
	Name   string
	Arch   string // as Go calls it
	Format string // "binary", "deb" or "rpm"
	SHA256 string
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
