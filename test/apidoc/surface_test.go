package apidoc

import (
	"encoding"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/api/types/volume"
	"go.yaml.in/yaml/v3"
)

// surface is what a client can say: the parameters of each route, or the fields of each type.
type surface map[string][]string

// itself stands for a route among its parameters.
const itself = "(route)"

// routes reads the OpenAPI description that comes with moby's types.
func routes(t *testing.T) surface {
	dir, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/moby/moby/api").Output()
	if err != nil {
		t.Fatal(err)
	}
	var description struct {
		Paths map[string]map[string]struct{ Parameters []struct{ Name, In string } }
	}
	if err := yaml.Unmarshal([]byte(read(t, filepath.Join(strings.TrimSpace(string(dir)), "swagger.yaml"))), &description); err != nil {
		t.Fatal(err)
	}
	s := surface{}
	for path, methods := range description.Paths {
		for method, operation := range methods {
			names := []string{itself}
			for _, p := range operation.Parameters {
				if p.In == "query" {
					names = append(names, p.Name)
				}
			}
			s[strings.ToUpper(method)+" "+path] = names
		}
	}
	return s
}

// fields lists the types of request bodies, but for those that only refused fields lead to.
func fields(d decisions) surface {
	s := surface{}
	for _, body := range []any{
		container.CreateRequest{}, container.UpdateConfig{}, container.ExecCreateRequest{}, container.ExecStartRequest{},
		network.CreateRequest{}, network.ConnectRequest{}, network.DisconnectRequest{}, volume.CreateRequest{},
		swarm.InitRequest{}, swarm.JoinRequest{}, swarm.UnlockRequest{}, swarm.NodeSpec{}, swarm.ServiceSpec{}, swarm.SecretSpec{}, swarm.ConfigSpec{},
	} {
		s.add(reflect.TypeOf(body), d)
	}
	return s
}

func (s surface) add(t reflect.Type, d decisions) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	name := t.String()
	if t.Kind() != reflect.Struct || s[name] != nil || reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) {
		return
	}
	for f := range t.Fields() {
		if !f.Anonymous {
			s[name] = append(s[name], f.Name)
		}
		if !strings.HasPrefix(d[item{name, f.Name}], "refused") {
			s.add(f.Type, d)
		}
	}
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
