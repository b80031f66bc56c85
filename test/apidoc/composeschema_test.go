package apidoc

import (
	"encoding/json"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v3"

	"skein/manager/api/setting"
)

const composeSchemaFile = "docs/reference/x-skein.schema.json"

type keywords = map[string]any

func definition(name string) keywords { return keywords{"$ref": "#/definitions/" + name} }

// valueForms lists the ways to write the value of a setting. Bounds and grammars are left to the managers.
func valueForms(s *setting.Setting) (forms []keywords) {
	for _, word := range s.Words {
		if word == "on" || word == "off" {
			forms = append(forms, definition(word))
		} else {
			forms = append(forms, keywords{"const": word})
		}
	}
	if s == setting.RouteResponseHeader.Setting {
		forms = append(forms, keywords{"type": "null"}, definition("list"))
	}
	if s.Kind == setting.KindWord {
		return append(forms, definition("variable"))
	}
	names := map[setting.Kind]string{setting.KindText: "text", setting.KindInteger: "integer", setting.KindDuration: "duration", setting.KindList: "list"}
	return append(forms, definition(names[s.Kind]))
}

// keySchema describes the key of x-skein that stands for a label, or for the beginning of some.
func keySchema(on setting.Object, label string) keywords {
	schema := keywords{}
	var forms []keywords
	if m, ok := setting.Find(on, label); ok {
		forms = valueForms(m.Setting)
		schema["description"] = m.Help + " Value: " + m.Want + "."
		if m.Default != "" {
			schema["default"] = m.Default
		}
	}
	switch keys := setting.Keys(on, label); {
	case label == "skein.routes":
		oneRoute := keywords{"anyOf": []keywords{{"type": "string"}, definition("route")}}
		forms = append(forms, definition("route"), keywords{"type": "array", "items": oneRoute})
	case slices.Equal(keys, []string{"N"}):
		forms = append(forms, mappingSchema(on, label), keywords{"type": "array", "items": keySchema(on, label+".N")})
	case len(keys) > 0:
		forms = append(forms, mappingSchema(on, label))
	}
	if len(forms) == 1 && len(schema) == 0 {
		return forms[0]
	}
	schema["anyOf"] = forms
	return schema
}

func mappingSchema(on setting.Object, label string) keywords {
	properties := keywords{}
	schema := keywords{"type": "object", "minProperties": 1, "properties": properties, "additionalProperties": false}
	for _, key := range setting.Keys(on, label) {
		below := keySchema(on, label+"."+key)
		if setting.IsPlaceholder(key) {
			schema["additionalProperties"] = below
			return schema
		}
		properties[key] = below
		if m, ok := setting.Find(on, label+"."+key); ok {
			for _, alias := range m.Aliases {
				properties[alias] = below
			}
		}
	}
	// Several keys may be joined by dots, as in "node.down-grace: 5m", and routes may be numbered.
	schema["patternProperties"] = keywords{`\.|^[0-9]+$`: true}
	return schema
}

func composeSchema() keywords {
	ofVolume := keywords{}
	for _, key := range setting.Keys(setting.VolumeInFile, "skein") {
		policy := mappingSchema(setting.Service|setting.VolumeInFile, setting.Prefix+key+".VOLUME")
		ofVolume[key] = keywords{"anyOf": []keywords{policy, definition("off"), definition("variable")}}
	}
	each := func(properties keywords) keywords {
		return keywords{"additionalProperties": keywords{"properties": properties}}
	}
	return keywords{
		"$schema":  "http://json-schema.org/draft-07/schema#",
		"$comment": "Made by: go test ./test/apidoc -update",
		"title":    "Skein's settings in a Compose file",
		"properties": keywords{
			"x-skein":  mappingSchema(setting.File, "skein"),
			"services": each(keywords{"x-skein": mappingSchema(setting.Service, "skein"), "routes": keySchema(setting.Service, "skein.routes")}),
			"volumes":  each(keywords{"x-skein": keywords{"type": "object", "properties": ofVolume, "additionalProperties": false}}),
		},
		"definitions": keywords{
			"route":    mappingSchema(setting.Service, "skein.routes"),
			"on":       keywords{"enum": []any{"on", "yes", "true", true}},
			"off":      keywords{"enum": []any{"off", "no", "false", false}},
			"variable": keywords{"type": "string", "pattern": `\$`},
			"text":     keywords{"type": []string{"string", "number", "boolean"}},
			"list":     keywords{"type": []string{"string", "number", "array"}, "items": definition("text")},
			"integer":  keywords{"type": []string{"string", "integer"}, "pattern": `^[-+]?[0-9]+$|\$`},
			"duration": keywords{"type": []string{"string", "integer"}, "minimum": 0, "maximum": 0, "pattern": `^(0|([0-9.]+(d|h|m|s|ms|us|µs|ns))+)$|\$`},
		},
	}
}

func TestComposeSchema(t *testing.T) {
	text, err := json.MarshalIndent(composeSchema(), "", " ")
	if err != nil {
		t.Fatal(err)
	}
	current(t, composeSchemaFile, string(text)+"\n")

	schema, err := jsonschema.NewCompiler().Compile("../../" + composeSchemaFile)
	if err != nil {
		t.Fatal(err)
	}
	validate := func(file string) error {
		var tree any
		if err := yaml.Unmarshal([]byte(file), &tree); err != nil {
			t.Fatalf("%v in\n%s", err, file)
		}
		return schema.Validate(tree)
	}
	for settings, valid := range map[string]bool{
		"cron: {timezone: UTC, deadline: 1d}, freeze: true":      true,
		"priority: '${PRIORITY}', node.down-grace: 5m":           true,
		"routes: [a.test, {host: b.test, port: 81}], canary: on": true,
		"autoscale: {schedule: [{cron: '@daily', for: 1h}]}":     true,
		"routes: [{response-headers: {A: 0, B: null}}]":          true,
		"nonsense: {}":                        false,
		"canary: {}":                          false,
		"hook: during":                        false,
		"cron: {deadline: 30}":                false,
		"routes: [{host: a.test, stiky: on}]": false,
	} {
		if err := validate("services: {web: {x-skein: {" + settings + "}}}"); (err == nil) != valid {
			t.Errorf("%s: got %v, want valid: %v", settings, err, valid)
		}
	}

	pages, _ := filepath.Glob("../../docs/*/*.md") // The pattern is well formed.
	yamlBlock := regexp.MustCompile("(?s)```yaml[^\n]*\n(.*?)```")
	topLevelKey := regexp.MustCompile(`(?m)^(services|volumes):`)
	examples := 0
	for _, page := range pages {
		for _, block := range yamlBlock.FindAllStringSubmatch(read(t, page), -1) {
			isFragment := !topLevelKey.MatchString(block[1])
			if isFragment || !strings.Contains(block[1], "x-skein") {
				continue
			}
			examples++
			if err := validate(block[1]); err != nil {
				t.Errorf("an example of %s: %v", page, err)
			}
		}
	}
	if examples == 0 {
		t.Error("found no example of x-skein in the manual")
	}
}
