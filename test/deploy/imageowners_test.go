package deploy

import (
	"fmt"
	"strings"
	"testing"
)

func TestBuiltImagesStayWithTheirStack(t *testing.T) {
	u := newUser(t)
	shop, blog := fmt.Sprint("owner", u.port()), fmt.Sprint("guest", u.port())
	deployer := func(stack string) string {
		u.run(fmt.Sprintf("skein user create --role deploy:%s --role read %[1]s", stack), 0)
		return "SKEIN_TOKEN=" + u.run("skein token create "+stack+" 2>/dev/null", 0) + " skein "
	}
	ofShop, ofBlog := deployer(shop), deployer(blog)
	file := func(service string) {
		u.write("compose.yaml", fmt.Sprintf("services: {web: {%s, deploy: {update_config: {monitor: 100ms}}}}", service))
	}
	buildShop := func(skein, version string) {
		u.write("Dockerfile", "FROM "+u.image("v1")+"\nEXPOSE 8080\nENV VERSION="+version)
		file("build: ., routes: [" + shop + ".test]")
		u.run(skein+"deploy "+shop, 0, "succeeded")
	}
	grant := "image-ro:" + shop + "-web"

	t.Log("A deployer's route gets the port that the build exposes.")
	buildShop(ofShop, shop)
	u.awaitByRoute(shop+".test", "status 200: "+shop)

	t.Log("An admin's build belongs to the stack too.")
	buildShop("skein ", shop+"-2")
	_, digest, _ := strings.Cut(u.run("skein service inspect --format '{{.Spec.TaskTemplate.ContainerSpec.Image}}' "+shop+"_web", 0), "@")
	id := u.run("skein image inspect --format '{{.Id}}' "+shop+"-web", 0)

	create := fmt.Sprintf("%sservice create -d --no-resolve-image --replicas 0 --name %s_x --label com.docker.stack.namespace=%[2]s ", ofBlog, blog)
	for _, image := range []string{shop + "-web", blog + "-x@" + digest, id, "--mount type=image,src=" + shop + "-web,dst=/x " + u.image("v1")} {
		u.run(create+image, 1, grant)
	}
	u.write("Dockerfile", "FROM "+blog+"-x@"+digest)
	for _, service := range []string{"build: .", "image: " + shop + "-web"} {
		file(service)
		u.run(ofBlog+"deploy "+blog, 1, grant)
	}

	t.Log("A stack that runs the image keeps it over the owner's next build.")
	u.run("skein deploy "+blog, 0, "succeeded")
	buildShop("skein ", shop+"-3")
	file("image: " + shop + "-web")
	u.run(ofBlog+"deploy "+blog, 0, "succeeded")

	u.run("skein stack rm "+blog+" "+shop, 0)
}
