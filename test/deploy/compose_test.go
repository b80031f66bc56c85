package deploy

import (
	"fmt"
	"testing"
)

func TestStackDeploy(t *testing.T) {
	u := newUser(t)
	port := u.port()
	u.write("compose.yaml", fmt.Sprintf("services: {web: {image: %q, ports: ['%d:8080']}}", u.image("v1"), port))
	u.run("skein stack deploy -c compose.yaml plain", 0, "Creating network plain_default", "Creating service plain_web")
	u.keepAsking(port)()
	u.run("skein stack rm plain", 0)
}
