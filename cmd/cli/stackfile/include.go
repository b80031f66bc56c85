package stackfile

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v3"
)

const maxFiles = 1000

// WithIncluded puts the files that are included before the given ones, so that their lines are found too. The loader reports those that
// cannot be read.
func WithIncluded(files []File) []File {
	all, _ := follow(files, func(f File) []string { return includedPaths(members(f.root)["include"]) })
	return append(all[len(files):], files...)
}

// follow returns the files, and after them those that their paths lead to. It stops at one that is past a limit.
func follow(files []File, paths func(File) []string) ([]File, error) {
	all := slices.Clone(files)
	for i := 0; i < len(all) && len(all) < maxFiles; i++ {
		for _, name := range paths(all[i]) {
			if !filepath.IsAbs(name) {
				name = filepath.Join(filepath.Dir(all[i].Name), name)
			}
			if st, err := os.Stat(name); err != nil || !st.Mode().IsRegular() || slices.ContainsFunc(all, func(f File) bool { return f.Name == name }) {
				continue
			}
			f, err := Open(name)
			if errors.Is(err, errLimit) {
				return all, err
			}
			if err == nil {
				all = append(all, f)
			}
		}
	}
	return all, nil
}

func includedPaths(n yaml.Node) (paths []string) {
	switch n.Kind {
	case yaml.ScalarNode:
		return []string{n.Value}
	case yaml.MappingNode, yaml.SequenceNode:
		for i, item := range n.Content {
			if n.Kind == yaml.SequenceNode || i%2 == 1 && n.Content[i-1].Value == "path" {
				paths = append(paths, includedPaths(*item)...)
			}
		}
	}
	return paths
}
