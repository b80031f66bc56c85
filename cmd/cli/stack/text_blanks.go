// This file names the variables that a Text leaves blank. A command prints the loader's warning about those, and the web UI only the error.

package stack

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"

	"skein/manager/api/project"
	"skein/manager/api/variables"
)

// explainBlanks adds to an error about the files, which may only quote the empty text that such a variable has become.
func (t Text) explainBlanks(err error, record project.Record) error {
	known := types.NewMapping(t.Variables)
	maps.Copy(known, orZero(record.Source).Values)
	for _, v := range record.Variables {
		known[v.Name] = v.Value
	}

	var blanks []string
	for _, file := range t.Files {
		var root yaml.Node
		_ = yaml.Unmarshal([]byte(file.Text), &root) // If that fails, the error says so.

		for _, r := range referencesBelow(&root) {
			if _, isKnown := known[r.Name]; !isKnown && r.Operator == "" && !slices.Contains(blanks, r.Name) {
				blanks = append(blanks, r.Name)
			}
		}
	}

	if len(blanks) == 0 {
		return err
	}
	return fmt.Errorf("%w\nNo value is set for %.1000s, which the file uses: add NAME=VALUE under Variables", err, strings.Join(blanks, ", "))
}

func referencesBelow(node *yaml.Node) []variables.Reference {
	references := variables.References(node.Value)
	for _, child := range node.Content {
		references = append(references, referencesBelow(child)...)
	}
	return references
}
