package dockerapi

import (
	"fmt"
	"testing"
)

func TestTag(t *testing.T) {
	spec := func(image, more string) string {
		return fmt.Sprintf(`{"TaskTemplate":{"ContainerSpec":{"Image":%q}}%s}`, image, more)
	}
	stack := func(image string) string { return fmt.Sprintf(`,"Labels":{%q:%q}`, stackImage, image) }
	for name, c := range map[string]struct{ old, update, want string }{
		"pinned before":      {spec("a:1@d", ""), spec("a:1", ""), "a:1"},
		"same bare tag":      {spec("a:1", ""), spec("a:1", `,"EndpointSpec":{}`), "a:1"},
		"service of a stack": {spec("a:1@d", stack("a:1")), spec("a:1", stack("a:1")), "a:1"},
		"has a digest":       {spec("a:1", ""), spec("a:1@d", ""), ""},
		"scaled":             {spec("a:1", ""), spec("a:1", `,"Mode":{"Replicated":{"Replicas":2}}`), ""},
		"unresolved deploy":  {spec("a:1", stack("a:1")), spec("a:2", stack("a:2")), ""},
		"repeated deploy":    {spec("a:1", stack("a:1")), spec("a:1", stack("a:1")), ""},
	} {
		if got := pinnedTag([]byte(`{"Spec":`+c.old+`}`), []byte(c.update)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
