package deploy

import (
	"fmt"
	"testing"
)

func TestTrackedFilesReachAWritableBind(t *testing.T) {
	u := newUser(t)
	port := u.port()
	u.env = append(u.env, fmt.Sprint("NAME=seeded", port))
	u.write("first/conf/page", "one")
	u.write("first/conf/state", "empty")
	u.write("first/compose.yaml", fmt.Sprintf(`services:
  web:
    image: ${APP}:v1
    ports: ["%d:8080"]
    volumes: [./conf:/conf]
    deploy: {replicas: "${REPLICAS:-1}", update_config: {monitor: 100ms}}
`, port))
	// These nodes see our disk. With the checkout moved away, first/conf is as missing as on a real node.
	u.run("cd first && git init -q && git add . && REPLICAS=0 skein deploy --strict $NAME && cd .. && mv first second", 0)
	files := u.url(2, port) + "/file/conf/"
	u.run("cd second && skein deploy $NAME", 0)
	u.awaitPage(files+"page", "one")

	u.write("first/conf/state", "rows")
	u.write("second/conf/state", "still empty")
	u.write("second/conf/page", "two")
	u.run("cd second && skein deploy $NAME", 1, "./conf/state: not updated")
	u.awaitPage(files+"page", "two")
	u.awaitPage(files+"state", "rows")

	// A bind of its own sends an untracked file.
	const bind = "./conf/.env:/conf/.env:ro"
	u.write("second/conf/.env", "KEY=1")
	u.write("second/conf/page", "needs a key")
	u.run("cd second && sed -i 's|./conf:/conf|&, "+bind+"|' compose.yaml && skein deploy --strict $NAME", 0)
	u.awaitPage(files+".env", "KEY=1")

	// A folder past the limits cannot reach the node, unless the node's folder is the checkout.
	u.run("cd second && head -c 600000 /dev/zero >conf/picture && git add conf", 0)
	u.run("cd second && skein deploy $NAME", 1, "COPY ./conf /conf", "{./conf: node}")
	u.write("second/conf/page", "three")
	u.run("cp -r second/. first && cd first && skein deploy $NAME", 0)
	u.awaitPage(files+"page", "three")
	u.run("skein stack rm $NAME", 0)
}
