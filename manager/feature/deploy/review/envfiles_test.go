package review

import (
	"strings"
	"testing"

	"skein/manager/api/project"
)

func TestWhichEnvFilesAreTheSame(t *testing.T) {
	reader := project.Inputs{Folder: project.Folder{Path: "prod", InCheckout: true}, ReadEnvFiles: []string{".env"}}
	tests := []struct {
		name   string
		folder project.Folder
		file   string
		want   bool
	}{
		{name: "the same folder", folder: reader.Folder, file: ".env", want: true},
		{name: "a copy of that folder", file: ".env", want: true},
		{name: "another folder's own", folder: project.Folder{Path: "staging", InCheckout: true}, file: ".env"},
		{name: "from another folder", folder: project.Folder{Path: "staging", InCheckout: true}, file: "../prod/.env", want: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := readsEnvFile(reader, test.folder, test.file); got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}

func TestTheFixForAnEnvFile(t *testing.T) {
	ofService := project.NewEnvFile{Path: ".env", IsOfService: true}
	tests := []struct {
		name       string
		file       project.NewEnvFile
		hasOwnFile bool
		want       string
	}{
		{name: "typed", file: project.NewEnvFile{IsTyped: true}, want: "Check both the file and the name"},
		{name: "env_file alone", file: ofService, want: "Give it a file of its own"},
		{name: "env_file beside --env-file", file: ofService, hasOwnFile: true, want: "--env-file does not replace env_file"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := fixForEnvFile("staging", test.file, test.hasOwnFile); !strings.HasPrefix(got, test.want) {
				t.Errorf("got %q, want %q first", got, test.want)
			}
		})
	}
}
