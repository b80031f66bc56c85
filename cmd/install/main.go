// Command install builds Skein from a clone, and installs it for this user on Linux, macOS or Windows.
//
//	go run ./cmd/install [-arch amd64,arm64] [-version 1.2.3]
//
// It needs only Go. It compiles the client for this computer and the server for the machines, and leaves the machines' packages
// where "skein machine add" and "skein upgrade" look for them. The result is that of install.sh with a release: see docs/start/install.md.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"skein/cmd/cli/upgrade/manifest"
	"skein/cmd/release/packaging"
)

func main() {
	archs := flag.String("arch", "amd64", "architecture of your machines: amd64, arm64, or amd64,arm64")
	version := flag.String("version", "", "version, as 1.2.3 or 1.2.3-rc.1 (default: the commit's tag, or one made of its time)")
	flag.Parse()
	if flag.NArg() > 0 {
		flag.Usage()
		os.Exit(2)
	}
	if err := install(*archs, *version); err != nil {
		fmt.Fprintln(os.Stderr, "install:", err)
		os.Exit(1)
	}
}

// platform is what one compile is for.
type platform struct{ system, arch string }

// platformsToCompile returns a server for each architecture, and the client unless one of those runs on this computer.
func platformsToCompile(thisComputer platform, archs []string) []platform {
	var platforms []platform
	for _, arch := range archs {
		platforms = append(platforms, platform{"linux", arch})
	}
	if !slices.Contains(platforms, thisComputer) {
		platforms = append(platforms, thisComputer)
	}
	return platforms
}

func install(archList, version string) error {
	archs, err := packaging.ParseArchs(archList)
	if err != nil {
		return err
	}
	releaseDir, err := releaseDirectory()
	if err != nil {
		return err
	}
	build, err := packaging.Begin(packaging.Options{
		Version: version, Maintainer: packaging.DefaultMaintainer, GzipLevel: 6, Dir: releaseDir, FromClone: true,
	})
	if err != nil {
		return err
	}
	defer build.Close()
	// The compile takes minutes, so a directory that cannot be written must show before it.
	binDir, err := chooseBinDirectory()
	if err != nil {
		return err
	}

	if err := packaging.FetchUILibraries(); err != nil && !packaging.HasUILibraries() {
		fmt.Printf("The web UI will have a line-by-line terminal and simple charts, because %v.\n", err)
		fmt.Println("All else works. For the full ones, run this again with npm (on Windows, in Git Bash).")
	}
	thisComputer := platform{runtime.GOOS, runtime.GOARCH}
	for _, p := range platformsToCompile(thisComputer, archs) {
		fmt.Printf("Compiling Skein %s for %s/%s. The first time takes a few minutes.\n", build.Version, p.system, p.arch)
		if err := build.Compile(p.system, p.arch); err != nil {
			return err
		}
	}
	for _, arch := range archs {
		fmt.Printf("Making the .deb and the .rpm for %s machines.\n", arch)
		if err := build.Package(arch, nil); err != nil {
			return err
		}
	}

	// The client is replaced first, because that is the step that can be refused: Windows keeps a program that is running.
	client, err := installClient(build.Path(build.BinaryName(thisComputer.system, thisComputer.arch)), binDir)
	if err != nil {
		return err
	}
	if _, err := build.Publish(); err != nil {
		return err
	}
	// An earlier install.sh has noted where its release came from. That place does not have these files.
	if err := os.Remove(filepath.Join(releaseDir, manifest.PlaceName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	fmt.Printf("Installed Skein version %s in %s.\n", build.Version, binDir)
	if advice := pathAdvice(client); advice != "" {
		fmt.Println(advice)
	}
	fmt.Println("Next: skein machine add root@HOST...")
	return nil
}
