package main

import (
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"skein/cmd/release/packaging"
)

const pageLockFile = "cmd/cli/ui/libraries/package-lock.json"

// component is that of CycloneDX 1.5.
type component struct {
	Type       string     `json:"type"`
	Name       string     `json:"name"`
	Version    string     `json:"version"`
	PURL       string     `json:"purl,omitempty"`
	Properties []property `json:"properties,omitempty"`
}

type property struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// library is a component with the checksum that its package manager has for it, if any.
func library(kind, name, version, sum string) component {
	escape := strings.NewReplacer("@", "%40", "+", "%2B").Replace
	c := component{Type: "library", Name: name, Version: version, PURL: "pkg:" + kind + "/" + escape(name) + "@" + escape(version)}
	if sum != "" {
		c.Properties = []property{{"skein:checksum", sum}}
	}
	return c
}

// writeSBOM lists beside a binary the modules that it was linked from, and the libraries of its web page.
func writeSBOM(build *packaging.Build, binary string) error {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return err
	}
	list := []component{library("golang", "stdlib", strings.TrimPrefix(info.GoVersion, "go"), "")}
	for _, m := range info.Deps {
		list = append(list, library("golang", m.Path, m.Version, m.Sum))
	}
	b, err := os.ReadFile(pageLockFile)
	if err != nil {
		return err
	}
	var lock struct {
		Packages map[string]struct{ Version, Integrity string }
	}
	if err := json.Unmarshal(b, &lock); err != nil {
		return fmt.Errorf("%s: %w", pageLockFile, err)
	}
	for _, dir := range slices.Sorted(maps.Keys(lock.Packages)) {
		if name, ok := strings.CutPrefix(dir, "node_modules/"); ok {
			list = append(list, library("npm", name, lock.Packages[dir].Version, lock.Packages[dir].Integrity))
		}
	}
	return packaging.WriteJSON(binary+".cdx.json", map[string]any{
		"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1, "components": list,
		"metadata": map[string]any{"timestamp": build.Time, "component": component{Type: "application", Name: "skein", Version: build.Version}},
	})
}
