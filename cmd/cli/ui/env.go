// This file reads the env files that are typed into the web UI, with the reader of the command line.

package ui

import (
	"net/http"
	"strings"

	"skein/cmd/cli/stack"
	"skein/runtime/errkind"
)

// envName stands for the typed text in errors.
const envName = "Variables"

// imported is what skein env import takes from an env file.
type imported struct {
	Values   map[string]string
	Warnings []string `json:",omitempty"`
}

func (s *server) env(w http.ResponseWriter, r *http.Request) error {
	var f typedFile
	if err := readJSON(w, r, &f); err != nil {
		return err
	}

	answer, err := importEnv(f)
	if err != nil {
		return errkind.Invalid("%v", err)
	}
	return writeJSON(w, answer)
}

func importEnv(f typedFile) (imported, error) {
	values, warnings, err := stack.ImportVariables(envName, strings.NewReader(f.Env))
	return imported{Values: values, Warnings: warnings}, err
}
