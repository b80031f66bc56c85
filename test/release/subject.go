package main

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"skein/cmd/cli/upgrade/manifest"
	"skein/cmd/release/packaging"
)

// source is the checkout as it was when the run began.
type source struct {
	commit string
	// isModified is set if files differ from the commit.
	isModified bool
	// digest stands for the commit and all files, and inputDigests for the inputs of the steps.
	digest       string
	inputDigests map[string]string
}

func readSource(steps []step) (source, error) {
	commit, err := packaging.Run(nil, "git", "rev-parse", "HEAD")
	if err != nil {
		return source{}, err
	}
	changes, err := packaging.Run(nil, "git", "--no-optional-locks", "status", "--porcelain")
	if err != nil {
		return source{}, err
	}
	all, err := digestFiles(".")
	if err != nil {
		return source{}, err
	}
	src := source{commit: commit, isModified: changes != "", digest: commit + all, inputDigests: map[string]string{}}
	for _, st := range steps {
		for _, input := range st.inputs {
			src.inputDigests[input], err = digestFiles(input)
			if err != nil {
				return source{}, err
			}
		}
	}
	return src, nil
}

// digestFiles covers the names and contents of the files at or below a path, without those that git ignores.
func digestFiles(path string) (string, error) {
	list, err := packaging.Run(nil, "git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", path)
	if err != nil {
		return "", err
	}
	names := strings.Split(list, "\x00")
	// git lists new files first, and committing one must not change the digest.
	slices.Sort(names)
	digest := sha256.New()
	for _, name := range names {
		if sum, err := manifest.Checksum(name); err == nil { // A file may have been deleted without a commit.
			fmt.Fprintln(digest, sum, name)
		}
	}
	return fmt.Sprintf("%x", digest.Sum(nil)), nil
}

// artifacts are the files of the release as they are on the disk. The zero value is no release.
type artifacts struct {
	version string
	// checksums has a line for each file, as sha256sum prints it.
	checksums string
	// binary is the path of the program that the steps run.
	binary, binaryChecksum string
}

// readArtifacts reads all files, and fails if one is not what the build has written.
func readArtifacts(dir string) (artifacts, error) {
	checksums, err := os.ReadFile(filepath.Join(dir, packaging.ChecksumsName))
	if err != nil {
		return artifacts{}, err
	}
	for line := range strings.Lines(string(checksums)) {
		want, name, _ := strings.Cut(strings.TrimSpace(line), "  ")
		got, err := manifest.Checksum(filepath.Join(dir, name))
		if err != nil {
			return artifacts{}, err
		}
		if got != want {
			return artifacts{}, fmt.Errorf("%s has changed since it was built", name)
		}
	}
	text, err := os.ReadFile(filepath.Join(dir, manifest.Name))
	if err != nil {
		return artifacts{}, err
	}
	var release manifest.Manifest
	if err := json.Unmarshal(text, &release); err != nil {
		return artifacts{}, fmt.Errorf("%s: %w", manifest.Name, err)
	}
	for _, file := range release.Files {
		if file.Arch == runtime.GOARCH && file.Format == "binary" {
			return artifacts{version: release.Version, checksums: string(checksums), binary: filepath.Join(dir, file.Name), binaryChecksum: file.SHA256}, nil
		}
	}
	return artifacts{}, fmt.Errorf("the release has no binary that runs here: add %s to -arch", runtime.GOARCH)
}
