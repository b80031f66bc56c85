package data

import (
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

var isFirstRelease = flag.Bool("first", false, "the binary of -former is the first release, which cannot import or build an image and has no deploy command")

// savedImage has this version build the image of formerStack, and returns it as an archive that the first release can load.
func (s *shop) savedImage() string {
	s.t.Helper()
	s.importBase()
	s.buildApp()
	archive := filepath.Join(s.t.TempDir(), "app.tar")
	s.do(manager, "", "save", "-o", archive, "app:built")
	return archive
}

// upgradeFirstRelease takes a stack of the first release to this version, back, and forward again to the highest feature level.
func (s *shop) upgradeFirstRelease(former, current, archive string) {
	for node := range s.Nodes {
		s.do(node, "app:built", "load", "-i", archive)
	}
	s.Setenv("BOUND", "0") // That release moves a task away from its bind.
	s.stackDeploy("1")
	data := s.firsts("/data/first")
	const replicas = 6
	if len(data) != replicas {
		s.t.Fatalf("the first release runs %v, want %d replicas", data, replicas)
	}

	for i, binary := range []string{current, former, current} {
		s.switchTo(binary)
		s.stackDeploy(fmt.Sprint("1.", i+1))
		if got := s.firsts("/data/first"); !slices.Equal(got, data) {
			s.t.Fatalf("after a deploy with %s the replicas have\n%s\nwant\n%s", binary, strings.Join(got, "\n"), strings.Join(data, "\n"))
		}
	}

	s.do(manager, "", "swarm", "upgrade", "--finish")
	s.until(manager, "shop_db", "volume", "ls", "--cluster")
	s.redeploy("2", data, "/data/first")
}

// stackDeploy deploys as every release can, and waits until all containers are of that version.
func (s *shop) stackDeploy(version string) {
	s.t.Helper()
	s.Setenv("VERSION", version)
	_, before := s.servers()
	s.do(manager, "", "stack", "deploy", "--detach=false", "--resolve-image", "never", "-c", "compose.yaml", "shop")
	_, after := s.servers()
	if slices.ContainsFunc(after, func(id string) bool { return slices.Contains(before, id) }) {
		s.t.Fatalf("the deploy of version %s has left containers as they were: %v, before: %v", version, after, before)
	}
}
