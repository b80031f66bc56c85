package deploy

import (
	"strings"
	"testing"

	"skein/manager/api/project"
)

func TestDeployedFiles(t *testing.T) {
	base := project.SourceFile{Name: "compose.yaml", Text: "services: {web: {image: 'web:${TAG}'}}"}
	staging := project.SourceFile{Name: "staging.yaml", Text: "name: staging\n"}
	marked := project.SourceFile{Name: "staging.yaml", Text: "# For tests.\n---\nname: staging\n"}
	const first = "---\n# compose.yaml\nservices: {web: {image: 'web:${TAG}'}}\n"

	tests := []struct {
		name          string
		source        *project.Source
		want, wantErr string
	}{
		{name: "one file", source: &project.Source{Files: []project.SourceFile{base}}, want: base.Text},
		{name: "two files", source: &project.Source{Files: []project.SourceFile{base, staging}}, want: first + "---\n# staging.yaml\n" + staging.Text},
		{name: "a file with its own marker", source: &project.Source{Files: []project.SourceFile{base, marked}}, want: first + "# staging.yaml\n" + marked.Text},
		{name: "no record", wantErr: "has no Compose files"},
		{name: "outdated", source: &project.Source{Files: []project.SourceFile{base}, Outdated: true}, wantErr: "are outdated"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			got, err := deployedFiles("shop", test.source)
			if got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
			if (err != nil) != (test.wantErr != "") || err != nil && !strings.Contains(err.Error(), test.wantErr) {
				t.Errorf("got the error %v, want %q", err, test.wantErr)
			}
		})
	}
}
