package deploy

import (
	"slices"
	"strings"
	"testing"
)

// A deployer works in the project's folder without naming the app.
func TestVerbsInTheFolder(t *testing.T) {
	u := newUser(t)
	t.Cleanup(func() { u.try("SKEIN_TOKEN= skein stack rm booth booth-next") })
	u.write("compose.yaml", `name: booth
services:
  counter: {image: "$APP:v1", deploy: {update_config: {monitor: 1ms}}, depends_on: [till]}
  till: {image: "$APP:v2", deploy: {update_config: {monitor: 1ms}}}
`)
	u.run("skein user create booth-keeper --role deploy:booth --role deploy:booth-next", 0)
	u.env = append(u.env, "TERM=xterm", "DOCKER_CONFIG="+t.TempDir(), "SKEIN_TOKEN="+u.run("skein token create booth-keeper 2>/dev/null", 0))

	u.run("script -qec 'stty rows 24 cols 80; skein deploy --yes' /dev/null", 0, "SERVICE", "\x1b[3A", "1/1 succeeded")
	u.await("skein exec till -- /app get http://127.0.0.1:8080", "v2 ")
	lines := strings.Split(u.await("skein logs --timestamps", "serving v1", "serving v2"), "\n")
	if !slices.IsSorted(lines) {
		t.Errorf("the logs are not in order of time: %q", lines)
	}

	u.run("echo piped | skein run -i --like till --entrypoint /app -- shout", 0, "> PIPED")
	u.run("script -qec 'skein run -it --like till --entrypoint /app -- exit 3 at-once' /dev/null", 3, "at-once")
	u.run("id=$(skein alert silence add till) && skein alert silence ls && skein alert silence rm $id", 0, "booth_till")

	u.run("skein deploy -d booth-next", 0)
	u.run("skein stack lock", 1, "booth, booth-next")
	u.run("echo booth | script -qec 'skein stack lock' /dev/null", 0)
	u.run("skein stack rm booth", 1, "locked")
	u.run("skein service inspect booth_counter booth_till", 0)
	u.run("skein stack rm booth-next", 0, "Removing network booth-next_default")
	u.await("! skein network inspect booth-next_default")
	u.run("skein stack unlock && skein stack rm --detach=false booth", 0, "Removing service booth_counter\nRemoving service booth_till")
	u.run("skein service inspect booth_counter || skein service inspect booth_till", 1)
	u.run("skein stack rm booth", 0, "Nothing found")
}
