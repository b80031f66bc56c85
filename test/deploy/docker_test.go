package deploy

import "testing"

// TestDockerGetsAVerdict deploys with the stock command line, as a user who is no admin.
func TestDockerGetsAVerdict(t *testing.T) {
	u := newUser(t)
	u.run("docker version", 0)
	u.run("skein user create stock --role deploy:stock", 0)
	token := u.run("skein token create stock 2>/dev/null", 0)
	u.env = append(u.env, "SKEIN_TOKEN="+token, "DOCKER_CUSTOM_HEADERS=X-Skein-Token="+token)
	u.write("key", "one")
	u.write("compose.yaml", `
services:
  api:
    image: ${APP}:${V:-v1}
    secrets: [key]
    deploy: &quick {update_config: {monitor: 1s}, rollback_config: {monitor: 1s}}
  web:
    image: ${APP}:v1
    environment: ["CRASH=${CRASH:-}"]
    healthcheck: {test: [CMD, /app, health], interval: 300ms, retries: 200}
    deploy: *quick
secrets: {key: {file: key}}
`)
	const deploy = "docker stack deploy -c compose.yaml stock"
	u.run(deploy+" && skein deploy attach stock", 0)
	u.run("V=v2 CRASH=3 "+deploy+" && skein deploy attach stock", 2, "stock_web", "cannot open the database")
	u.run("docker service inspect -f '{{.UpdateStatus.Message}} {{.Spec.TaskTemplate.ContainerSpec.Image}}' stock_api", 0, "rollback completed", "exit (3)", ":v1")

	u.run("skein stack lock stock -m stocktaking && V=v2 "+deploy, 1, "locked by user stock", "stocktaking")
	u.run("docker service inspect -f {{.Spec.TaskTemplate.ContainerSpec.Image}} stock_api", 0, ":v1")
	u.write("key", "two")
	u.run("skein stack unlock stock && skein deploy stock", 1, "--allow stock_key") // Docker's client has named no source.
	u.run("skein deploy --allow stock_key stock && skein stack rollback stock", 0)
	u.await("skein exec stock_api -- /app get http://127.0.0.1:8080/file/run/secrets/key", "one")
	u.write("more.yaml", "services: {web: {cap_add: [NET_ADMIN]}}")
	u.run("skein deploy -f compose.yaml -f more.yaml stock", 1, "cap:NET_ADMIN")
	u.run("skein stack history stock", 0, "rolled back", "user stock")
	u.run("docker stack rm stock", 0)
}
