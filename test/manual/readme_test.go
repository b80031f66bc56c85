package manual

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestReadmeShowsAWholeDeploy keeps README's example true without a cluster of its own, since TestPages runs the page of transcripts.
func TestReadmeShowsAWholeDeploy(t *testing.T) {
	readme, err := os.ReadFile("../../README.md")
	check(t, err)
	page, err := os.ReadFile(pageFile(transcriptsPage))
	check(t, err)

	example := regexp.MustCompile("(?s)```yaml\n.*```output\n.*?```").FindString(string(readme))
	if example == "" {
		t.Fatal("README.md shows no Compose file with the output of its deploy")
	}

	remaining := string(page)
	for _, block := range regexp.MustCompile("(?s)```.*?```").FindAllString(example, -1) {
		if strings.Contains(block, "skein machine add") {
			continue // It needs machines. TestMachines runs these commands from Getting started.
		}

		_, after, found := strings.Cut(remaining, block)
		if !found {
			t.Fatalf("%s lacks this block of README.md, or has it in another order:\n%s", pageFile(transcriptsPage), block)
		}
		remaining = after
	}
}
