// This file keeps x-develop an extension, as it is in released versions. compose-go takes it for the key develop, so it would validate
// its content, and --strict would refuse the file.

package stack

import (
	"bytes"
	"slices"

	"go.yaml.in/yaml/v3"
)

const (
	developExtension = "x-develop"
	// hiddenDevelopExtension is the key's name while compose-go loads the files. It has the same length, so columns stay as they are.
	hiddenDevelopExtension = "x-d_v_l_p"
)

// hideDevelopExtension renames the key in a file's text. The same word in a value stays.
func hideDevelopExtension(text []byte) []byte {
	if !bytes.Contains(text, []byte(developExtension)) {
		return text
	}

	lines := bytes.SplitAfter(text, []byte("\n"))
	documents := yaml.NewDecoder(bytes.NewReader(text))
	for {
		var document yaml.Node
		if documents.Decode(&document) != nil {
			return bytes.Join(lines, nil) // This is the end of the text, or an error that the loader will report.
		}
		for _, key := range developKeys(&document) {
			if key.Line > len(lines) {
				continue // YAML also counts line breaks other than \n.
			}
			line := bytes.Runes(lines[key.Line-1])
			column := min(key.Column-1, len(line))
			renamed := bytes.Replace([]byte(string(line[column:])), []byte(developExtension), []byte(hiddenDevelopExtension), 1)
			lines[key.Line-1] = slices.Concat([]byte(string(line[:column])), renamed)
		}
	}
}

// developKeys finds the key at any depth, since an anchor may bring it into a service. With a scalar value it may be a label or a variable.
func developKeys(node *yaml.Node) (keys []*yaml.Node) {
	for i, child := range node.Content {
		isKey := node.Kind == yaml.MappingNode && i%2 == 0
		if isKey && child.Value == developExtension && node.Content[i+1].Kind != yaml.ScalarNode {
			keys = append(keys, child)
		}
		keys = append(keys, developKeys(child)...)
	}
	return keys
}

// restoreDevelopExtension undoes hideDevelopExtension in the loaded files.
func restoreDevelopExtension(value any) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			restoreDevelopExtension(item)
		}
	case map[string]any:
		renameKey(value, hiddenDevelopExtension, developExtension)
		for _, member := range value {
			restoreDevelopExtension(member)
		}
	}
}
