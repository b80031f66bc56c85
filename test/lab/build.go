package lab

import (
	"context"
	"fmt"
	"os"
	"os/exec"

	"skein/test/images"
	"skein/test/tier"
)

// BuildSkein compiles skein into the file out, with the race detector if the tests have it.
func BuildSkein(out string) error {
	switch {
	case racing():
		return buildRacing(out)
	case tier.Limited() && os.Getenv(images.BinaryVariable) == "":
		return buildLikeTests(out)
	default:
		return images.Build(context.Background(), out, "skein/cmd/skein")
	}
}

// buildLikeTests reuses the packages that a plain "go test ./..." has compiled, usually with cgo. The quick tests need no static binary,
// and compiling everything again without cgo would count against Go's timeout of ten minutes.
func buildLikeTests(out string) error {
	// See images.Build for why this is no go build.
	output, err := exec.Command("go", "run", "-exec", "install", "skein/cmd/skein", out).CombinedOutput()
	if err != nil {
		return fmt.Errorf("build skein: %w: %s", err, output)
	}

	return nil
}
