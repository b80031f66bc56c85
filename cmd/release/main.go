// Command release builds all that is shipped: static binaries, packages, archives, bills of materials and checksums.
//
//	go run ./cmd/release [-version 1.2.3] [-arch amd64,arm64] [-clients darwin,windows] [-sign KEY] [-o dist]
//
// It runs in the root of a clone, and needs git and npm. The files in the packages have the time of the commit, or SOURCE_DATE_EPOCH.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"skein/cmd/cli/upgrade"
	"skein/manager/api"
)

type release struct {
	version, maintainer string
	key                 string   // of SSH, which signs the checksums
	binary              string   // for Linux, that was built before
	clients             []string // systems other than Linux
	gzipLevel           int      // of packages and archives
	time                time.Time
	out                 string // gets the results
	tree                string // what is installed below /usr
}

func main() {
	var r release
	flag.StringVar(&r.version, "version", "", "version, as 1.2.3 or 1.2.3-rc.1 (default: the commit's tag, or one made of its time)")
	flag.StringVar(&r.maintainer, "maintainer", "Skein maintainers <root@localhost>", "whom the packages name")
	arch := flag.String("arch", "amd64,arm64", "architectures")
	clients := flag.String("clients", "darwin,windows", "other systems that get the client")
	flag.StringVar(&r.key, "sign", "", "SSH key that signs the checksums")
	flag.StringVar(&r.binary, "binary", "", "package this skein instead of building one; name its -version and -arch")
	flag.IntVar(&r.gzipLevel, "gzip", 6, "compression of packages and archives, from 1 (quickest) to 9 (smallest)")
	dir := flag.String("o", "dist", "directory of the release; an earlier release in it is replaced")
	flag.Parse()
	r.clients = strings.FieldsFunc(*clients, func(c rune) bool { return c == ',' })
	syscall.Umask(0o022) // packages take their modes from the files
	if flag.NArg() > 0 {
		flag.Usage()
		os.Exit(2)
	}
	if err := r.run(*dir, strings.Split(*arch, ",")); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

func (r *release) run(dir string, archs []string) error {
	for _, arch := range archs {
		if arch != "amd64" && arch != "arm64" {
			return fmt.Errorf("-arch %q: want amd64 or arm64", arch)
		}
	}
	if r.gzipLevel < 1 || r.gzipLevel > 9 {
		return fmt.Errorf("-gzip %d: want 1 to 9", r.gzipLevel)
	}
	if err := r.identify(); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	tmp, err := os.MkdirTemp(dir, ".build")
	if err != nil {
		return err
	}
	defer os.RemoveAll(tmp)
	r.out, r.tree = filepath.Join(tmp, "out"), filepath.Join(tmp, "usr")
	if r.binary != "" && len(archs) > 1 {
		return errors.New("-binary is for one -arch")
	} else if r.binary == "" {
		if _, err := command(nil, "go", "generate", "./cmd/cli/ui"); err != nil {
			return err
		}
	}
	if err := errors.Join(r.writeManuals(), r.writeHostFiles(), r.writeInstaller()); err != nil {
		return err
	}
	manifest := upgrade.Release{Version: r.version, FeatureLevel: api.FeatureLevel}
	for _, arch := range archs {
		fmt.Printf("building %s for %s\n", r.version, arch)
		files, err := r.build(arch)
		if err != nil {
			return err
		}
		manifest.Files = append(manifest.Files, files...)
		if err := r.buildClients(arch); err != nil {
			return err
		}
	}
	if err := writeJSON(filepath.Join(r.out, upgrade.ManifestFile), manifest); err != nil {
		return err
	}
	if err := publish(r.out, dir); err != nil {
		return err
	}
	return r.sign(filepath.Join(dir, "SHA256SUMS"))
}

// identify settles version and time.
func (r *release) identify() error {
	source, _ := os.ReadFile("cmd/skein/main.go")
	next := regexp.MustCompile(`var version = "(.+)"`).FindSubmatch(source)
	if next == nil {
		return errors.New("found no version in cmd/skein/main.go: run this in the root of the repository")
	}
	epoch := os.Getenv("SOURCE_DATE_EPOCH")
	if epoch == "" {
		var err error
		if epoch, err = command(nil, "git", "log", "-1", "--format=%ct"); err != nil {
			return fmt.Errorf("outside a clone, set SOURCE_DATE_EPOCH: %w", err)
		}
	}
	seconds, err := strconv.ParseInt(epoch, 10, 64)
	if err != nil {
		return fmt.Errorf("SOURCE_DATE_EPOCH=%q: want seconds since 1970", epoch)
	}
	r.time = time.Unix(seconds, 0).UTC()
	if r.version == "" {
		if r.version, err = command(nil, "git", "describe", "--tags", "--exact-match", "--match=v[0-9]*"); err != nil {
			// apt and "skein upgrade" pass over a version that is installed already, so each commit needs its own.
			r.version = string(next[1]) + "-dev." + r.time.Format("20060102150405")
		}
	}
	r.version = strings.TrimPrefix(r.version, "v")
	if !regexp.MustCompile(`^\d+\.\d+\.\d+(-[0-9A-Za-z.]+)?$`).MatchString(r.version) {
		return fmt.Errorf("version %q: want one like 1.2.3 or 1.2.3-rc.1", r.version)
	}
	return nil
}

// compile gives the same bytes for the same code and version, in any directory and at any commit.
// The binary is stripped, so the compiler need not write debugging information.
func (r *release) compile(target []string, to string) error {
	_, err := command(target, "go", "build", "-trimpath", "-buildvcs=false", "-gcflags=all=-dwarf=false",
		"-ldflags=-s -w -X main.version="+r.version, "-o", to, "./cmd/skein")
	return err
}

// build makes the files of one architecture, and returns those that "skein upgrade" installs.
func (r *release) build(arch string) ([]upgrade.File, error) {
	name, binary := "skein_"+r.version+"_"+arch, filepath.Join(r.tree, "bin/skein")
	base := filepath.Join(r.out, name)
	target := []string{"CGO_ENABLED=0", "GOOS=linux", "GOARCH=" + arch}
	var err error
	if r.binary != "" {
		_, err = command(nil, "cp", r.binary, base)
	} else {
		err = r.compile(target, base)
	}
	if err != nil {
		return nil, err
	}
	if err := errors.Join(os.RemoveAll(binary), os.MkdirAll(filepath.Dir(binary), 0o755), os.Link(base, binary)); err != nil {
		return nil, err
	}
	if err := errors.Join(r.writeSBOM(base), r.writeLicences(target), r.writeUnit("/usr/local/bin/skein")); err != nil {
		return nil, err
	}
	if err := r.writeArchive(base+".tar.gz", name); err != nil {
		return nil, err
	}
	if err := r.writeUnit("/usr/bin/skein"); err != nil {
		return nil, err
	}
	var files []upgrade.File
	for _, format := range []string{"binary", "deb", "rpm"} {
		file := base
		if format != "binary" {
			file += "." + format
			if err := r.writePackage(file, arch); err != nil {
				return nil, err
			}
		}
		sum, err := upgrade.Checksum(file)
		if err != nil {
			return nil, err
		}
		files = append(files, upgrade.File{Name: filepath.Base(file), Arch: arch, Format: format, SHA256: sum})
	}
	return files, nil
}

// publish moves the files of from into dir and lists their checksums. Of what is there, it deletes only the files of an earlier release.
func publish(from, dir string) error {
	list := filepath.Join(dir, "SHA256SUMS")
	earlier, _ := os.ReadFile(list) // there may be none
	for _, name := range strings.Fields(string(earlier)) {
		if strings.HasPrefix(name, "skein_") && name == filepath.Base(name) {
			if err := os.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
		}
	}
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	var sums []byte
	for _, e := range entries {
		to := filepath.Join(dir, e.Name())
		if err := os.Rename(filepath.Join(from, e.Name()), to); err != nil {
			return err
		}
		sum, err := upgrade.Checksum(to)
		if err != nil {
			return err
		}
		sums = fmt.Appendf(sums, "%s  %s\n", sum, e.Name())
		fmt.Println(to)
	}
	return writeFile(list, sums)
}

// command runs a program with more variables in its environment, and returns its output.
func command(env []string, name string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command(name, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), env...), &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

func writeFile(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o644)
}

func writeJSON(path string, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	return writeFile(path, append(b, '\n'))
}
