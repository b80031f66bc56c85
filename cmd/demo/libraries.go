package demo

import (
	"fmt"
	"os"
	"strings"

	"skein/cmd/cli/linkage"
	"skein/runtime/image"
)

// libraries are the files that the program of a process ("self", "17") needs beside itself to run in an image. A static binary needs none;
// "go run" makes one that needs the C library where a C compiler is installed.
func libraries(process string) ([]image.File, error) {
	loader, err := linkage.Loader("/proc/" + process + "/exe")
	if err != nil || loader == "" {
		return nil, err
	}
	paths := []string{loader}
	maps, err := os.ReadFile("/proc/" + process + "/maps")
	if err != nil {
		return nil, err
	}
	seen := map[string]bool{loader: true}
	for line := range strings.Lines(string(maps)) {
		if _, p, ok := strings.Cut(strings.TrimSpace(line), " /"); ok && strings.Contains(p, ".so") && !seen["/"+p] {
			seen["/"+p] = true
			paths = append(paths, "/"+p)
		}
	}
	var files []image.File
	for _, p := range paths {
		data, err := os.ReadFile(p)
		if err != nil {
			return nil, fmt.Errorf("a library of the program: %w", err)
		}
		files = append(files, image.File{Path: p, Mode: 0o755, Data: data})
	}
	return files, nil
}
