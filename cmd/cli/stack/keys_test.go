package stack

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/schema"
	"github.com/moby/moby/api/types/container"

	"skein/manager/api/runflags"
)

// schemaKeys adds the paths of all keys that the Compose specification has below a node of its schema.
func schemaKeys(root, node map[string]any, path string, keys map[string]bool) {
	if ref, ok := node["$ref"].(string); ok {
		parts := strings.Split(ref, "/")
		schemaKeys(root, object(object(root[parts[1]])[parts[2]]), path, keys)
	}
	for key, member := range object(node["properties"]) {
		keys[path+key] = true
		schemaKeys(root, object(member), path+key+".", keys)
	}
	for _, member := range object(node["patternProperties"]) {
		schemaKeys(root, object(member), path+"*.", keys)
	}
	if items := object(node["items"]); items != nil {
		schemaKeys(root, items, path, keys)
	}
	for _, choice := range []string{"oneOf", "anyOf", "allOf"} {
		forms, _ := node[choice].([]any)
		for _, form := range forms {
			schemaKeys(root, object(form), path, keys)
		}
	}
}

// withoutEach clears one field after the other, and calls visit with its path meanwhile.
func withoutEach(v reflect.Value, path string, visit func(path string)) {
	switch v.Kind() {
	case reflect.Pointer:
		withoutEach(v.Elem(), path, visit)
	case reflect.Slice:
		for i := range v.Len() {
			withoutEach(v.Index(i), path, visit)
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			item := reflect.New(v.Type().Elem()).Elem()
			item.Set(v.MapIndex(key))
			withoutEach(item, path+"*.", func(path string) { v.SetMapIndex(key, item); visit(path) })
			v.SetMapIndex(key, item)
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.Anonymous {
				withoutEach(value, path, visit)
				continue
			}
			if key, _, _ := strings.Cut(cmp.Or(field.Tag.Get("yaml"), strings.ToLower(field.Name)), ","); value.CanSet() && !value.IsZero() {
				was := reflect.ValueOf(value.Interface())
				value.SetZero()
				visit(path + key)
				value.Set(was)
				withoutEach(value, path+key+".", visit)
			}
		}
	}
}

// TestEveryKeyIsDecided fails when compose-go has a key that neither changes the stack nor is listed as ignored.
func TestEveryKeyIsDecided(t *testing.T) {
	source := must(Open(Input{Files: []string{"testdata/all.yml"}, Env: []string{"KEY=sesame"}}))
	p, _, err := source.loadProject(t.Context(), "shop")
	if err != nil {
		t.Fatal(err)
	}
	var root map[string]any
	if err := json.Unmarshal([]byte(schema.Schema), &root); err != nil {
		t.Fatal(err)
	}
	open := map[string]bool{}
	if schemaKeys(root, root, "", open); !open["services.*.volumes.bind.propagation"] {
		t.Fatal("the schema has another shape")
	}
	result := func() string {
		s := source.convert("shop", p)
		return fmt.Sprint(asJSON(s), s.builds, s.pullOnce, s.dependsOn)
	}
	whole := result()
	withoutEach(reflect.ValueOf(p), "", func(path string) {
		if result() != whole {
			delete(open, path)
		}
	})
	if result() != whole {
		t.Fatal("the same project gives another stack")
	}
	decided := strings.Fields(`version name include models jobs services.*.extends services.*.profiles services.*.env_file services.*.label_file
		services.*.routes services.*.depends_on.*.required
		networks.*.external.name volumes.*.external.name secrets.*.external.name configs.*.external.name`) // by the loader
	docs := string(must(os.ReadFile("../../../docs/reference/compose.md")))
	for key := range ignored {
		decided = append(decided, "services.*."+key)
		if !strings.Contains(docs, "`"+key[strings.LastIndex(key, ".")+1:]+"`") {
			t.Errorf("docs/reference/compose.md does not name %s", key)
		}
	}
	for key := range sorted(open) {
		if !slices.ContainsFunc(decided, func(d string) bool { return strings.HasPrefix(key+".", d+".") }) {
			t.Errorf("%s: convert it and add it to testdata/all.yml, or list it as ignored", key)
		}
	}
}

func TestValuesOfKeys(t *testing.T) {
	s := must(must(Open(Input{Files: []string{"testdata/all.yml"}, Env: []string{"KEY=sesame"}})).ReadCompose(t.Context(), "Shop"))
	var hc container.HostConfig
	if err := runflags.Apply(s.Services["plain"].TaskTemplate.ContainerSpec.Labels[runflags.Label], &container.Config{}, &hc); err != nil || len(s.Refused) > 0 {
		t.Fatal(err, s.Refused)
	}
	contains(t, asJSON(hc), `"note":"it's here"`, `"ShmSize":3145728`, `"Privileged":true`, `"CpusetMems":"0"`, `["c 1:3 r"]`, `"SecurityOpt":["apparmor=mine"]`,
		`"PathInContainer":"/dev/mine","CgroupPermissions":"r"`, `["vendor.example/gpu=0"]`, `"Driver":"nvidia","Count":2`, `[["compute","gpu"]]`, `"DeviceIDs":["0","1"]`)
	contains(t, asJSON(s.Services), `"NanoCPUs":100000000,"MemoryBytes":67108864,"Pids":50`, `"SwapBytes":33554432`, `"Condition":"on-failure","MaxAttempts":3`,
		`"Replicas":2`, `"Source":"Shop_data"`, `[["size","1m"],["exec"]]`, `"node.platform.arch==arm64"`, `"NoNewPrivileges":true`, `["swarm","other"]`, `[{"Target":"host"}]`)
	contains(t, string(s.Secrets["variable"].Data)+string(s.Configs["inline"].Data), "sesametext")
}
