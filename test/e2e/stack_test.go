package e2e

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

// stacks runs on the cluster of TestAccess.
func (a *accessLab) stacks(t *testing.T) {
	t.Run("compose file", a.composeFile)
	t.Run("volumes", a.foreignVolumes)
	t.Run("volume in memory, other platform", a.localOptions)
}

func (a *accessLab) localOptions(t *testing.T) {
	a.admin.run(t, "docker volume create -o type=tmpfs -o device=tmpfs -o o=size=3m memory", 0)
	a.admin.run(t, "docker create --name memory -v memory:/memory "+a.image, 0)
	a.admin.run(t, "docker start memory", 0)
	mounts, err := os.ReadFile("/proc/" + a.admin.run(t, "docker inspect -f {{.State.Pid}} memory", 0) + "/mounts")
	if !regexp.MustCompile(`/memory tmpfs .*size=3072k`).Match(mounts) {
		t.Errorf("the volume is no tmpfs of 3 MiB: %v\n%s", err, mounts)
	}
	a.admin.run(t, "docker rm -f memory", 0)
	a.admin.run(t, "docker system df -v", 0, "memory", "shop_web", "/tool")

	a.admin.run(t, "docker tag "+a.image+" kept", 0)
	a.admin.run(t, "skein rmi -f --platform linux/s390x kept", 0, "nothing to remove") // with -f the client forgives what is not found
	a.admin.run(t, "docker image inspect kept", 0)
}

// onlyContainer waits for the one container of a service on a node.
func (a *accessLab) onlyContainer(t *testing.T, node int, service string) string {
	t.Helper()
	running(t, a.Lab, 0, service, 1, 2*time.Minute)
	return strings.TrimSpace(a.Must(node, "ps", "--format", "{{.Names}}", "--filter", "name="+service))
}

func (a *accessLab) composeFile(t *testing.T) {
	a.admin.run(t, "skein user create cook --role deploy:cafe", 0)
	cook := a.admin.with("SKEIN_TOKEN=" + a.admin.run(t, "skein token create cook", 0))
	a.write(t, "cafe/.env", "KEY=sesame\nIMAGE="+a.image)
	a.write(t, "cafe/compose.yml", `services:
  web:
    image: ${IMAGE}
    environment: {PASSWORD: swordfish}
    stdin_open: true
    shm_size: 3m
    mem_limit: 256m
    secrets: [key]
    configs: [menu]
    deploy: {placement: {constraints: [node.role==manager]}}
  debug: {image: "${IMAGE}", scale: 0, profiles: [debug]}
secrets: {key: {environment: KEY}}
configs: {menu: {content: tea}}
`)
	deploy := "skein stack deploy -c " + a.dir + "/cafe/compose.yml cafe"
	cook.run(t, deploy+" --profile debug", 0, "Creating service cafe_debug")
	web := a.onlyContainer(t, 0, "cafe_web")
	a.admin.run(t, "docker exec "+web+" /tool show", 0, "swordfish sesame")
	a.admin.run(t, "docker inspect -f {{.HostConfig.ShmSize}},{{.HostConfig.Memory}} "+web, 0, "3145728,268435456")
	spec := func() string { return a.Must(0, "service", "inspect", "-f", "{{json .Spec}}", "cafe_web") }
	before := spec()
	cook.with("COMPOSE_PROFILES=").run(t, deploy+" --prune --resolve-image changed", 0, "Removing service cafe_debug")
	if after := spec(); after != before {
		t.Errorf("the same file gives another spec:\n%s%s", before, after)
	}
	cook.with("KEY=other").run(t, deploy, 1, "--allow KEY")
	cook.with("KEY=other").run(t, deploy+" --allow KEY", 0, "Updating secret cafe_key")
	cook.run(t, "skein stack rm cafe", 0)
}

func (a *accessLab) foreignVolumes(t *testing.T) {
	for _, node := range []int{0, 2} { // the manager checks its own containers without a relay
		name := fmt.Sprint("shop_hand", node)
		a.Must(node, "volume", "create", "-o", "type=none", "-o", "o=bind", "-o", "device="+t.TempDir(), name)
		create := fmt.Sprintf("docker service create -d -l com.docker.stack.namespace=shop --constraint node.hostname==eacc-n%d --mount src=%s,dst=/h --name %[2]s", node+1, name)
		a.laptop.run(t, create+"-user "+a.image, 0)
		a.admin.run(t, create+"-admin "+a.image, 0)
		a.Eventually(time.Minute, "the node rejects the user's task", func() (bool, string) {
			out := a.laptop.run(t, "docker service ps --no-trunc "+name+"-user", 0)
			return strings.Contains(out, "Rejected") && strings.Contains(out, "may not use volume "+name), out
		})
		container := a.onlyContainer(t, node, name+"-admin")
		a.laptop.run(t, "docker exec "+container+" /tool sum", 1, "may not use volume "+name)
		a.laptop.run(t, "docker cp "+container+":/h -", 1, "may not use volume "+name)
		a.admin.run(t, "skein user update ann --grant-add volume:"+name, 0)
		a.laptop.run(t, "docker exec "+container+" /tool sum", 7)
		a.admin.run(t, "docker service rm "+name+"-user "+name+"-admin", 0)
	}
}
