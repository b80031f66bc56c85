package deploy

import (
	"fmt"
	"testing"
)

func TestANewFolderBelongsToTheTasksUser(t *testing.T) {
	u := newUser(t)
	u.env = append(u.env, fmt.Sprint("NAME=owned", u.port()), "OUTSIDE="+u.dir+"/outside")
	u.write("node/src/lib/code", "one")
	u.write("node/old/conf", "one")
	u.write("node/compose.yaml", `services:
  web:
    image: ${APP}:v1
    user: "70:71"
    volumes: [./src/var/logs:/logs, ./src:/src, ./state/data:/data, ./old:/old, "${OUTSIDE}:/outside"]
    deploy: {replicas: "${REPLICAS:-1}", update_config: {monitor: 100ms}}
`)

	// These nodes see our disk. With the checkout moved away, its folders are as missing as on a real node.
	u.run("cd node && git init -q && git add . && REPLICAS=0 skein deploy $NAME && cd .. && mv node laptop", 0)
	u.run("mkdir -p node/old && chown 5:6 node/old && cd laptop && skein deploy $NAME", 0)
	u.write("laptop/src/later/code", "two")
	u.run("cd laptop && git add . && skein deploy $NAME", 0)

	for _, c := range []struct{ name, paths, want string }{
		{"new folders", "src state/data", "70:71"},
		{"a folder within another", "src/var src/var/logs", "70:71"},
		{"tracked files", "src/lib src/lib/code src/later src/later/code", "70:71"},
		{"a parent that is not bound", "state", "0:0"},
		{"a path outside the project", "../outside", "0:0"},
		{"an existing folder", "old", "5:6"},
		{"a file in an existing folder", "old/conf", "0:0"},
	} {
		if got := u.run("cd node && stat -c %u:%g "+c.paths+" | sort -u", 0); got != c.want {
			t.Errorf("%s: the owner of %s is %s, want %s", c.name, c.paths, got, c.want)
		}
	}
	u.run("skein stack rm $NAME", 0)
}
