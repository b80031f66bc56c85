package machines

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// nextReleaseURL has the same program as releaseURL, under a higher version.
const nextReleaseURL = releaseURL + "/next"

func versionOfBinary(path string) (string, error) {
	out, err := exec.Command(path, "--version").Output()
	return strings.TrimPrefix(strings.TrimSpace(string(out)), "Skein version "), err
}

// makeRelease packages a binary. Its path and that of the result are relative to dir, which also has the key that signs.
func makeRelease(dir, binary, to string) error {
	const script = `cd ../..; go run ./cmd/release -binary "$0/$1" -version "$2" -arch "$(go env GOARCH)" -clients '' -gzip 1 -sign "$0/key" -o "$0/$3"`
	version, err := versionOfBinary(filepath.Join(dir, binary))
	if err != nil {
		return err
	}
	release := exec.Command("sh", "-ec", script, dir, binary, version, to)
	release.Env = append(os.Environ(), "SOURCE_DATE_EPOCH=1700000000")
	if out, err := release.CombinedOutput(); err != nil {
		return fmt.Errorf("make a release: %w\n%s", err, out)
	}
	return nil
}

// unpackRelease makes a layer for machines that have Skein's files from the start, as if they were installed by hand.
func unpackRelease(dir string) error {
	if out, err := exec.Command("sh", "-c", `dpkg-deb -x "$0"/dist/*.deb "$0/unpacked"`, dir).CombinedOutput(); err != nil {
		return fmt.Errorf("unpack the release: %w\n%s", err, out)
	}
	return nil
}

// makeNextRelease changes the first digit of the version inside the binary, which is much cheaper than linking it again.
func makeNextRelease(dir string) error {
	version, err := versionOfBinary(filepath.Join(dir, "skein"))
	if err != nil {
		return err
	}
	program, err := os.ReadFile(filepath.Join(dir, "skein"))
	if err != nil {
		return err
	}
	program = bytes.ReplaceAll(program, []byte(version), []byte("9"+version[1:]))
	if err := os.WriteFile(filepath.Join(dir, "skein-next"), program, 0o755); err != nil {
		return err
	}
	return makeRelease(dir, "skein-next", "dist/next")
}
