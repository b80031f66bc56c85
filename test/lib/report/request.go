package main

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"skein/test/lib/tier"
)

// request is the command line of test/run.
type request struct {
	tier     tier.Tier
	patterns []string // of packages
	flags    []string // for go test
}

// flagsWithPaths take a value that may look like a package.
var flagsWithPaths = []string{
	"run", "skip", "bench", "list", "fuzz", "o", "outputdir", "coverpkg", "coverprofile", "cpuprofile", "memprofile", "trace",
	"former", "scripts", "minio", "csi-sanity",
}

func parseRequest(args []string) (request, error) {
	var r request
	for i := 0; i < len(args); i++ {
		arg := args[i]
		name := strings.TrimLeft(arg, "-")
		valueFollows := name != arg && i+1 < len(args)
		switch {
		case name == "tier" && valueFollows:
			i++
			r.tier = tier.Tier(args[i])
		case strings.HasPrefix(name, "tier="):
			r.tier = tier.Tier(strings.TrimPrefix(name, "tier="))
		case slices.Contains(flagsWithPaths, name) && valueFollows:
			i++
			r.flags = append(r.flags, arg, args[i])
		case arg == "." || strings.HasPrefix(arg, "./") || strings.HasPrefix(arg, "skein/"):
			r.patterns = append(r.patterns, arg)
		default:
			r.flags = append(r.flags, arg)
		}
	}
	// Whoever names a package or a test wants it run, whatever its tier.
	namesTests := len(r.patterns) > 0 || r.has("run")
	switch {
	case r.tier == "" && namesTests:
		r.tier = tier.All
	case r.tier == "":
		r.tier = tier.Quick
	case r.tier != tier.All && !slices.Contains(tier.InOrder, r.tier):
		return r, fmt.Errorf("there is no tier %q: choose quick, ci, release or all", r.tier)
	}
	if len(r.patterns) == 0 {
		r.patterns = []string{"./..."}
	}
	return r, nil
}

func (r request) has(flag string) bool {
	return slices.ContainsFunc(r.flags, func(arg string) bool {
		name, value, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		return strings.HasPrefix(arg, "-") && name == flag && value != "false"
	})
}

// value returns the last one that a flag is given, or "".
func (r request) value(flag string) (value string) {
	for i, arg := range r.flags {
		name, attached, hasEquals := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		switch {
		case !strings.HasPrefix(arg, "-") || name != flag:
		case hasEquals:
			value = attached
		case i+1 < len(r.flags):
			value = r.flags[i+1]
		}
	}
	return value
}

// packages expands the patterns. One that does not load stays in the list, so that go test reports it.
func (r request) packages() ([]string, error) {
	list := exec.Command("go", append([]string{"list", "-e", "-find"}, r.patterns...)...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	return strings.Fields(string(out)), nil
}
