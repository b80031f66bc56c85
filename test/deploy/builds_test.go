package deploy

import (
	"fmt"
	"testing"
)

func TestDeployerBuildsOnlyForItsStack(t *testing.T) {
	u := newUser(t)
	name := fmt.Sprint("ci", u.port())
	other := "other" + name
	base := "FROM " + u.image("v1") + "\n"
	u.write("Dockerfile", base+`RUN --mount=type=cache,target=/cache ["/app", "write", "/cache/password"]`)
	u.run("skein build -t "+other+"-web .", 0)
	u.run(fmt.Sprintf("skein user create --role deploy:%s %[1]s", name), 0)
	deploy := fmt.Sprintf("SKEIN_TOKEN=%s skein deploy %s", u.run("skein token create "+name+" 2>/dev/null", 0), name)
	file := func(dockerfile, service string) {
		u.write("Dockerfile", dockerfile)
		u.write("compose.yaml", fmt.Sprintf("services: {web: {%s, deploy: {update_config: {monitor: 100ms}}}}", service))
	}

	for _, c := range []struct{ dockerfile, service, want string }{
		{base + `RUN ["/app", "exit", "0"]`, "build: {context: ., network: host}", "host's network"},
		{base + `RUN --network=host ["/app", "exit", "0"]`, "build: .", "network.host is not allowed"},
		{base + `RUN --security=insecure ["/app", "exit", "0"]`, "build: .", "insecure"},
		{base + `RUN ["/app", "exit", "0"]`, "build: {context: ., ulimits: {rtprio: 99}}", "ulimit:rtprio"},
		{base + `RUN --mount=type=cache,target=/cache ["/app", "read", "/cache/password"]`, "build: .", "no such file"},
		{base + "ADD http://127.0.0.1:1/x /x", "build: .", "have the daemon fetch"},
		{base, "build: {context: ., cache_from: [" + other + "-web]}", "import or export a cache"},
		{"FROM " + other + "-web", "build: .", "image-ro:" + other + "-web"},
		{base + "COPY --from=" + other + "-web /app /taken", "build: .", "image-ro:" + other + "-web"},
	} {
		file(c.dockerfile, c.service)
		u.run(deploy, 1, c.want)
	}

	t.Log("Under its project's name, a stack asks for the names of the file.")
	for _, service := range []string{"build: ., image: " + other + "-web", "build: ., image: postgres", "build: {context: ., tags: [" + other + "-web]}"} {
		u.write("Dockerfile", base)
		u.write("compose.yaml", fmt.Sprintf("name: %s\nservices: {web: {%s}}", name, service))
		u.run(deploy, 1, "--grant-add")
	}

	t.Log("Under another name, it gets names of its own, which need no grant.")
	file(base+`RUN --mount=type=cache,target=/cache ["/app", "write", "/cache/own"]`+"\nENV VERSION=built",
		"build: ., image: "+other+"-web, routes: ['"+name+".test:8080']")
	u.run(deploy+"x", 1, "may not")
	u.run(deploy[:len(deploy)-len("deploy "+name)]+"build -t "+name+"-web .", 1, "skein deploy --build")
	u.run(deploy, 0, "succeeded")
	u.awaitByRoute(name+".test", "status 200: built")

	file("FROM "+other+"-web", "build: ., routes: ['"+name+".test:8080']")
	u.run(fmt.Sprintf("skein user update %s --grant-add image-ro:%s-web", name, other), 0)
	u.run(deploy, 0, "succeeded")
	u.run("skein history --no-trunc "+name+"-web", 0, "/cache/password") // a step of the other stack's image
	u.run("skein stack rm "+name, 0)
}
