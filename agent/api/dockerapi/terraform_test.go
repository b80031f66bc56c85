package dockerapi_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/registry"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/imagetag"
)

func TestTerraformSeesTheImageAsItNamedIt(t *testing.T) {
	const (
		pinned    = "shop:1@sha256:1234"
		platforms = `{"Platforms":[{"OS":"linux","Architecture":"amd64"}]}`
	)
	terraform := http.Header{"User-Agent": {"Go-http-client/1.1"}, registry.AuthHeader: {"e30="}}
	otherGoProgram := http.Header{"User-Agent": {"Go-http-client/1.1"}}
	dockerCLI := http.Header{"User-Agent": {"Docker-Client/28.5.2 (linux)"}, registry.AuthHeader: {"e30="}}
	spec := func(image, placement string) string {
		return fmt.Sprintf(`{"Name":"shop","Labels":{"team":"a"},"Mode":{"Replicated":{"Replicas":1}},
			"TaskTemplate":{"ContainerSpec":{"Image":%q},"Placement":%s}}`, image, placement)
	}
	for _, c := range []struct {
		name           string
		writer         http.Header
		create, update string
		want           string
	}{
		{"a tag that it has looked up", terraform, spec(pinned, platforms), "", "shop:1"},
		{"a digest in its configuration", terraform, spec(pinned, "{}"), "", pinned},
		{"an update to a tag", terraform, spec(pinned, "{}"), spec("shop:1", "{}"), "shop:1"},
		{"an update to a digest", terraform, spec(pinned, platforms), spec(pinned, platforms), pinned},
		{"a service of another program in Go", otherGoProgram, spec(pinned, platforms), spec("shop:1", "{}"), pinned},
		{"a service of Docker's CLI", dockerCLI, spec(pinned, platforms), "", pinned},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, cluster, handler := newHandler()
			send := func(client http.Header, method, path, body string) []byte {
				t.Helper()
				r := httptest.NewRequest(method, path, strings.NewReader(body))
				r.Header.Set("Content-Type", "application/json")
				for name, values := range client {
					r.Header.Set(name, values[0])
				}
				w := httptest.NewRecorder()
				handler.ServeHTTP(w, r)
				if w.Code >= http.StatusMultipleChoices {
					t.Fatalf("%s %s: %d %s", method, path, w.Code, w.Body)
				}
				return w.Body.Bytes()
			}
			inspect := func(client http.Header) (service swarm.Service) {
				t.Helper()
				if err := json.Unmarshal(send(client, "GET", "/services/shop", ""), &service); err != nil {
					t.Fatal(err)
				}
				return service
			}

			send(c.writer, "POST", "/services/create", c.create)
			created := inspect(dockerCLI)
			if c.update != "" {
				send(c.writer, "POST", fmt.Sprintf("/services/shop/update?version=%d", created.Version.Index), c.update)
			}
			// Real managers add the digest to a tag of the cluster.
			cluster.Services[created.ID].Spec.TaskTemplate.ContainerSpec.Image = pinned

			shown := inspect(terraform).Spec
			if got := shown.TaskTemplate.ContainerSpec.Image; got != c.want {
				t.Errorf("Terraform sees the image %q, want %q", got, c.want)
			}
			if !maps.Equal(shown.Labels, map[string]string{"team": "a"}) {
				t.Errorf("Terraform sees the labels %v, want only its own", shown.Labels)
			}
			stored := inspect(dockerCLI).Spec
			if got := stored.TaskTemplate.ContainerSpec.Image; got != pinned {
				t.Errorf("Docker's CLI sees the image %q, want %q", got, pinned)
			}
			if _, labelled := stored.Labels[imagetag.Label]; labelled != (c.want != pinned) {
				t.Errorf("the stored labels are %v", stored.Labels)
			}
		})
	}
}
