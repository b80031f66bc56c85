package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"

	"skein/runtime/shellquote"
)

// releaseDirectory returns where skein looks for the packages of machines: below Docker's configuration directory.
func releaseDirectory() (string, error) {
	config := os.Getenv("DOCKER_CONFIG")
	if config == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("%w: set DOCKER_CONFIG to a directory for Skein's settings", err)
		}
		config = filepath.Join(home, ".docker")
	}
	return filepath.Join(config, "skein", "release"), nil
}

// chooseBinDirectory returns the directory that gets skein. It follows the rule of install.sh, so that each replaces what the other has installed.
func chooseBinDirectory() (string, error) {
	const shared = "/usr/local/bin"
	dir := os.Getenv("INSTALL_DIR")
	if dir == "" && runtime.GOOS != "windows" && tryWriting(shared) == nil {
		return shared, nil
	}
	if dir == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("%w: set INSTALL_DIR to a directory for skein", err)
		}
		dir = filepath.Join(home, ".local", "bin")
	}
	err := os.MkdirAll(dir, 0o755)
	if err == nil {
		err = tryWriting(dir)
	}
	if err != nil {
		return "", fmt.Errorf("cannot write to %s: %w: set INSTALL_DIR to another directory", dir, err)
	}
	return filepath.Abs(dir)
}

func tryWriting(dir string) error {
	probe, err := os.MkdirTemp(dir, ".skein")
	if err != nil {
		return err
	}
	return os.Remove(probe)
}

// installClient copies the program into a directory, and returns its path there.
// It renames a whole copy into place, so an interruption leaves the former client.
func installClient(built, dir string) (string, error) {
	client := filepath.Join(dir, "skein")
	if runtime.GOOS == "windows" {
		client += ".exe"
	}
	program, err := os.ReadFile(built)
	if err != nil {
		return "", err
	}
	incoming := filepath.Join(dir, ".skein.new")
	defer os.Remove(incoming)
	if err := os.WriteFile(incoming, program, 0o755); err != nil {
		return "", err
	}
	if err := os.Rename(incoming, client); err != nil {
		return "", fmt.Errorf("cannot replace %s: %w: close any skein that is running, and try again", client, err)
	}
	return client, nil
}

// pathAdvice says what to do if typing "skein" would not start the installed client.
func pathAdvice(client string) string {
	dir := filepath.Dir(client)
	found, err := exec.LookPath("skein")
	isDir := func(entry string) bool { return isSameFile(entry, dir) }
	switch {
	case err == nil && isSameFile(found, client):
		return ""
	case err == nil && slices.ContainsFunc(filepath.SplitList(os.Getenv("PATH")), isDir):
		return fmt.Sprintf("Another skein comes first in your PATH: remove %s", found)
	case runtime.GOOS == "windows":
		return fmt.Sprintf(`That is not in your PATH. In PowerShell: $env:Path = "%s;$env:Path"`, dir)
	}
	return fmt.Sprintf(`That is not in your PATH: export PATH=%s:"$PATH"`, shellquote.Word(dir))
}

func isSameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}
