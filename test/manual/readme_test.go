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
	fileCommandAndOutput := regexp.MustCompile("(?s)```yaml\n.*?```output\n.*?```").Find(readme)
	if fileCommandAndOutput == nil {
		t.Fatal("README.md shows no Compose file with the output of its deploy")
	}
	if !strings.Contains(string(page), string(fileCommandAndOutput)) {
		t.Errorf("%s lacks the example of README.md:\n%s", pageFile(transcriptsPage), fileCommandAndOutput)
	}
}
