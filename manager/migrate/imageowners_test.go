package migrate

import (
	"testing"

	"skein/manager/store/storetest"
)

func TestImageOwners(t *testing.T) {
	cases := []struct {
		name, image, stacks string
	}{
		{name: "a deployed build", image: `"Names":["docker.io/library/app:1"],"Built":true`, stacks: `,"Stacks":["shop"]`},
		{name: "a plan's build", image: `"Names":["docker.io/library/shop-web:plan"],"Built":true`, stacks: `,"Stacks":["shop"]`},
		{name: "a loaded image", image: `"Names":["docker.io/library/app:1"]`},
		{name: "a plain build that the stack runs", image: `"Names":["docker.io/library/db:1"],"Built":true`},
		{name: "a base with the same digest", image: `"Names":["docker.io/library/base:1","docker.io/library/app:1"],"Built":true`},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			s := storetest.NewCluster(t, nil)
			putDocument(t, s, "deploy-sources/shop.1", `{"Built":["shop_web"]}`)
			putDocument(t, s, "deploy-revisions/shop.1", `{"Services":{
				"shop_web":{"Spec":{"TaskTemplate":{"ContainerSpec":{"Image":"app:2"}}}},
				"shop_db":{"Spec":{"TaskTemplate":{"ContainerSpec":{"Image":"db:1"}}}}}}`)
			putDocument(t, s, "images/one", "{"+c.image+"}")

			runTwice(t, s, imageOwners)
			wantDocument(t, s, "images/one", "{"+c.image+c.stacks+"}")
		})
	}
}
