package stack

import (
	"encoding/json"
	"maps"
	"sync"

	"github.com/compose-spec/compose-go/v2/schema"
)

// adaptSchema changes the schema by which compose-go validates files.
var adaptSchema = sync.OnceValue(func() error {
	var root map[string]any
	if err := json.Unmarshal([]byte(schema.Schema), &root); err != nil {
		return err
	}

	definitions := object(root["$defs"])
	service := object(definitions["service"])
	inlineParts(service, definitions["container_spec"], definitions["workload_spec"])

	// As a key of the schema, routes works with anchors, extends, include and merging.
	object(service["properties"])["routes"] = map[string]any{}

	text, err := json.Marshal(root)
	schema.Schema = string(text)
	return err
})

// inlineParts replaces a definition's allOf with the keys of its parts. With allOf, the validator reports a misspelled key as a
// "false schema", and after one wrong value it may blame any other key of the same part.
func inlineParts(definition map[string]any, parts ...any) {
	for _, part := range parts {
		maps.Copy(object(definition["properties"]), object(object(part)["properties"]))
	}
	delete(definition, "allOf")
	delete(definition, "unevaluatedProperties")
	definition["type"] = "object"
	definition["patternProperties"] = map[string]any{"^x-": map[string]any{}}
	definition["additionalProperties"] = false
}
