package deploy

import "testing"

// An app is removed by mistake, comes back, and is then removed with its data.
func TestRemovalAndTheWayBack(t *testing.T) {
	u := newUser(t)
	t.Cleanup(func() { u.try("skein stack rm -v stall") })
	file := func(ledger string) string {
		return `name: stall
services:
  web:
    image: "$APP:v1"
    deploy: {update_config: {monitor: 1ms}, labels: {skein.routes: "stall.test:8080"}}
    secrets: [key, token]
    volumes: ["./motd:/motd:ro", "ledger:/ledger", "scratch:/scratch"]
secrets: {key: {file: ./key}, token: {file: ./token}}
volumes: {scratch: {}, ledger: ` + ledger + "}\n"
	}
	answering := func(answer, command string) string {
		return "echo " + answer + " | script -qec 'stty cols 200; " + command + "' /dev/null"
	}
	wantContents := func() {
		t.Helper()
		pids := u.pids("stall_web", 1)
		u.awaitFile(pids, "/run/secrets/key", "rotated")
		u.awaitFile(pids, "/run/secrets/token", "token")
		u.awaitFile(pids, "/motd", "hello")
	}

	u.write("key", "leaked")
	u.write("token", "token")
	u.write("motd", "hello")
	u.write("compose.yaml", file("{}"))
	u.run("skein deploy", 0)
	u.write("compose.yaml", file("{name: stall_ledger, external: true}"))
	u.run("skein deploy", 0)
	u.run("printf rotated | skein secret update --wait stall_key -", 0)

	u.run(answering("n", "CI= skein stack rm -v stall"), 1, "Cluster: ", "Stack stall serves stall.test",
		"This keeps volume stall_ledger", "This deletes volume stall_scratch", "This deletes secret stall_key", "nothing was changed")
	u.run(answering("n", "CI=true skein stack rm --detach=false stall"), 0,
		"Keeping secret stall_key", "Removing secret stall_token", `run "skein stack rollback stall"`)
	u.run("skein secret inspect stall_token", 1)
	u.run(answering("n", "CI= skein stack rm stall"), 0, "Nothing found")

	// The deployer may not see what no longer exists, and yet brings it back.
	u.run("skein user create stall-keeper --role deploy:stall", 0)
	u.run(`SKEIN_TOKEN=$(skein token create stall-keeper 2>/dev/null) skein rollback stall`, 0)
	wantContents()

	u.run(answering("y", "CI= skein stack rm --detach=false stall"), 0, "Remove stall?")
	u.run("skein deploy", 0)
	wantContents()

	u.run("skein stack rm stall", 0)
	u.run("skein stack rm -v stall", 0, "Keeping volume stall_ledger", "Deleting volume stall_scratch", "Removing secret stall_key")
	u.run("skein volume ls --cluster | grep stall_ledger", 0)
	u.await("! skein volume ls --cluster | grep stall_scratch")
	u.run("skein stack rollback stall", 1, "deploy the stack's files again")
}

// A stack is renamed and keeps its volume. Both are removed, and the former name is then removed with its data.
func TestARemovedStackHoldsTheVolumeOfItsFormerName(t *testing.T) {
	u := newUser(t)
	t.Cleanup(func() { u.try("skein stack rm -v pavilion; skein stack rm -v booth") })
	deployAndRemove := func(stack, ledger string) {
		t.Helper()
		u.write("compose.yaml", "name: "+stack+`
services:
  web: {image: "$APP:v1", deploy: {update_config: {monitor: 1ms}}, volumes: ["ledger:/ledger"]}
volumes: {ledger: `+ledger+"}\n")
		u.run("skein deploy", 0)
		u.run("skein stack rm --detach=false "+stack, 0)
	}
	deployAndRemove("booth", "{}")
	deployAndRemove("pavilion", "{name: booth_ledger, external: true}")

	u.run("skein stack rm -v booth", 0, "Keeping volume booth_ledger", "stack pavilion mounts it")
	u.run("skein volume ls --cluster | grep booth_ledger", 0)

	u.run("skein stack rm -v pavilion", 0)
	u.run("skein stack rm -v booth", 0, "Deleting volume booth_ledger")
	u.await("! skein volume ls --cluster | grep booth_ledger")
}
