package arch

import (
	"strings"
	"testing"
)

// Most of the tree depends on what these two import, and each of its test binaries would link the S3 client.
func TestProxyAndOrchestratorLinkNoS3Client(t *testing.T) {
	imports := map[string][]string{}
	for _, p := range load(t) {
		imports[p.ImportPath] = p.Imports
	}

	seen := map[string]bool{}
	var follow func(chain, last string)
	follow = func(chain, last string) {
		if seen[last] {
			return
		}
		seen[last] = true

		if strings.HasPrefix(last, "github.com/minio/") {
			t.Errorf("%s: keep wire types apart from the code that talks to S3", chain)
		}
		for _, next := range imports[last] {
			follow(chain+" -> "+next, next)
		}
	}

	for _, root := range []string{"skein/agent/proxy", "skein/manager/orchestrator"} {
		if len(imports[root]) == 0 {
			t.Fatalf("%s is no package", root)
		}
		follow(root, root)
	}
}
