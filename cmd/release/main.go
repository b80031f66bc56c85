// Command release builds all that is shipped: static binaries, packages, archives, bills of materials and checksums.
//
//	go run ./cmd/release [-version 1.2.3] [-arch amd64,arm64] [-clients darwin,windows] [-sign KEY] [-o dist]
//
// It runs on Linux, in the root of a clone, and needs npm. The files in the packages have the time of the commit, or SOURCE_DATE_EPOCH.
// To install Skein for yourself, use cmd/install, which compiles much less. To test a release, use test/release.
package main

import (
	_ "embed" // install.sh
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"skein/cmd/release/packaging"
)

//go:embed install.sh
var installer []byte

// release is what the flags ask for.
type release struct {
	packaging.Options
	archs   string
	clients string // systems other than Linux
	key     string // of SSH, which signs the checksums
	binary  string // for Linux, that was built before
}

func main() {
	var r release
	flag.StringVar(&r.Version, "version", "", "version, as 1.2.3 or 1.2.3-rc.1 (default: the commit's tag, or one made of its time)")
	flag.StringVar(&r.Maintainer, "maintainer", packaging.DefaultMaintainer, "whom the packages name")
	flag.StringVar(&r.archs, "arch", "amd64,arm64", "architectures")
	flag.StringVar(&r.clients, "clients", "darwin,windows", "other systems that get the client")
	flag.StringVar(&r.key, "sign", "", "SSH key that signs the checksums")
	flag.StringVar(&r.binary, "binary", "", "package this skein instead of building one; name its -version and -arch")
	flag.IntVar(&r.GzipLevel, "gzip", 6, "compression of packages and archives, from 1 (quickest) to 9 (smallest)")
	flag.StringVar(&r.Dir, "o", "dist", "directory of the release; an earlier release in it is replaced")
	flag.Parse()
	if flag.NArg() > 0 {
		flag.Usage()
		os.Exit(2)
	}
	syscall.Umask(0o022) // A web server must be able to read the release.
	if err := r.run(); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

func (r *release) run() error {
	archs, err := packaging.ParseArchs(r.archs)
	if err != nil {
		return err
	}
	if r.GzipLevel < 1 || r.GzipLevel > 9 {
		return fmt.Errorf("-gzip %d: want 1 to 9", r.GzipLevel)
	}
	if r.binary != "" && len(archs) > 1 {
		return errors.New("-binary is for one -arch")
	}
	build, err := packaging.Begin(r.Options)
	if err != nil {
		return err
	}
	defer build.Close()
	// A given binary has the libraries already, but its packages need their licences.
	if r.binary == "" || !packaging.HasUILibraries() {
		if err := packaging.FetchUILibraries(); err != nil {
			return fmt.Errorf("get the libraries of the web UI: %w", err)
		}
	}
	pages, err := manPages(build)
	if err != nil {
		return err
	}
	for _, arch := range archs {
		fmt.Printf("building %s for %s\n", build.Version, arch)
		if err := r.addServer(build, arch, pages); err != nil {
			return err
		}
		if err := r.addClients(build, arch); err != nil {
			return err
		}
	}
	if err := os.WriteFile(build.Path("install.sh"), installer, 0o644); err != nil {
		return err
	}
	paths, err := build.Publish()
	if err != nil {
		return err
	}
	for _, path := range paths {
		fmt.Println(filepath.Join(r.Dir, filepath.Base(path)))
	}
	return r.sign(filepath.Join(r.Dir, packaging.ChecksumsName))
}

// addServer adds all files for Linux on one architecture.
func (r *release) addServer(build *packaging.Build, arch string, pages packaging.Tree) error {
	binary := build.Path(build.BinaryName("linux", arch))
	var err error
	if r.binary != "" {
		_, err = packaging.Run(nil, "cp", r.binary, binary)
	} else {
		err = build.Compile("linux", arch)
	}
	if err != nil {
		return err
	}
	if err := writeSBOM(build, binary); err != nil {
		return err
	}
	if err := writeArchive(build, arch, pages); err != nil {
		return err
	}
	return build.Package(arch, pages)
}

// addClients adds the command line for the systems that cannot be nodes.
func (r *release) addClients(build *packaging.Build, arch string) error {
	for _, system := range strings.FieldsFunc(r.clients, func(c rune) bool { return c == ',' }) {
		if err := build.Compile(system, arch); err != nil {
			return err
		}
	}
	return nil
}

// sign signs the checksums if there is a key. The signature of an earlier release goes in any case.
func (r *release) sign(sums string) error {
	if err := os.Remove(sums + ".sig"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if r.key == "" {
		return nil
	}
	_, err := packaging.Run(nil, "ssh-keygen", "-Y", "sign", "-n", "skein-release", "-f", r.key, sums)
	return err
}
