package routes

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/manager/api/route"
	"skein/manager/api/runflags"
)

func TestSet(t *testing.T) {
	pulled := false
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path := r.URL.Path; {
		case strings.HasSuffix(path, "/images/create") && strings.HasSuffix(r.FormValue("fromImage"), "remote"):
			pulled = true
		case strings.Contains(path, "/images/one"), strings.Contains(path, "/images/remote") && pulled:
			fmt.Fprint(w, `{"Config":{"ExposedPorts":{"3000/tcp":{},"53/udp":{}}}}`)
		case strings.Contains(path, "/images/two"):
			fmt.Fprint(w, `{"Config":{"ExposedPorts":{"3000/tcp":{},"3001/tcp":{}}}}`)
		case strings.Contains(path, "/distribution/private@"):
			fmt.Fprint(w, `{"Descriptor":{"annotations":{"skein.image.ports":"53/udp 5000/tcp"}}}`)
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	daemon, err := client.New(client.WithHost("tcp://"+server.Listener.Addr().String()), client.WithAPIVersion("1.52"))
	if err != nil {
		t.Fatal(err)
	}
	const plain, chosen = `{"skein.routes":"a.test"}`, `{"skein.routes":"a.test","skein.routes.port":"4000"}`
	for _, c := range []struct{ image, flags, ports, routes, before, want string }{
		{image: "one", want: "3000"},
		{image: "remote", want: "3000"},
		{image: "private@sha256:1", want: "5000"},
		{image: "two", want: "80"},
		{image: "missing", want: "80 warning"},
		{image: "one", routes: "a.test:81", want: "81"},
		{image: "one", flags: "--expose 8000", want: "8000"},
		{image: "one", flags: "--expose 8000-8001", want: "80"},
		{image: "one", flags: "--expose 8000", ports: `{"TargetPort":9000}`, want: "9000"},
		{image: "one", ports: `{"TargetPort":9000},{"TargetPort":9000,"Protocol":"tcp"},{"TargetPort":53,"Protocol":"udp"}`, want: "9000"},
		{image: "one", flags: "--expose 8000", before: plain, want: "80"},
		{image: "one", before: chosen, want: "4000"},
		{image: "missing", before: chosen, want: "4000"},
		{image: "one", flags: "--expose 8000", before: chosen, want: "8000"},
	} {
		var spec, before swarm.ServiceSpec
		const form = `{"Labels":{"skein.routes":%q},"TaskTemplate":{"ContainerSpec":{"Image":%q,"Labels":{%q:%q}}},"EndpointSpec":{"Ports":[%s]}}`
		if c.routes == "" {
			c.routes = "a.test"
		}
		if err := json.Unmarshal(fmt.Appendf(nil, form, c.routes, c.image, runflags.Label, c.flags, c.ports), &spec); err != nil {
			t.Fatal(err)
		}
		_ = json.Unmarshal([]byte(c.before), &before.Labels) // empty: a new service
		var warnings strings.Builder
		PortChooser{Daemon: daemon, Warnings: &warnings}.Set(t.Context(), &spec, before)
		if got := strings.TrimSpace(fmt.Sprintf("%d %.7s", route.OfSpec(&spec)[0].Port, &warnings)); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
