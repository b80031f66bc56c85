package control_test

import (
	"fmt"
	"strings"
	"testing"

	"skein/manager/api"
)

func TestGatesAreChecked(t *testing.T) {
	f := setup(t)
	create := func(name, labels, more, want string) {
		t.Helper()
		spec := fmt.Sprintf(`{"Name":%q,"Labels":{"skein.routes.0":"%[1]s.test/admin",%s},"TaskTemplate":{"ContainerSpec":{"Image":"web"}}%s}`, name, labels, more)
		r, err := f.srv.CreateService(t.Context(), &api.CreateRequest{SpecJson: []byte(spec)})
		if got := fmt.Sprint(r.GetWarnings(), err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", labels, got, want)
		}
	}
	const gate = `"skein.routes.0.allow":"::1"`
	create("a", gate+`,"skein.routes":"a.test,other.a.test:81","skein.routes.1":"www.a.test","skein.routes.1.redirect":"a.test"`, "", "[] <nil>")
	create("b", gate+`,"skein.routes":"www.b.test"`, "", "www.b.test/admin leads to the same pages")
	create("c", gate+`,"skein.routes.1":"c.test/v1","skein.routes.1.strip-path":"on"`, "", "c.test/v1/admin leads to the same pages")
	create("d", gate, `,"EndpointSpec":{"Ports":[{"PublishedPort":8080,"TargetPort":81}]}`, "also publishes its port 81 as 8080")
}
