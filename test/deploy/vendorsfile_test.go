package deploy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"skein/test/lib/lab"
)

// TestVendorsComposeFile deploys a file that came without its source code, and follows the advice that it gets.
// It publishes port 80, so it cannot use the shared cluster.
func TestVendorsComposeFile(t *testing.T) {
	l := lab.New(t, "vendor", 1, 0)
	u := &user{Cluster: l.Cluster, t: t, dir: t.TempDir(), env: []string{
		"SKEIN_HOST=unix://" + l.Nodes[0].Socket,
		"PATH=" + filepath.Dir(l.Binary) + ":" + os.Getenv("PATH"),
		"IMAGE=" + l.Image("v1"),
	}}
	u.write("compose.yaml", `services: {web: {image: $IMAGE, build: ., ports: ["80:8080"]}}`)

	t.Log("Without a Dockerfile, only a registry's image is deployed.")
	u.run("IMAGE=$IMAGE-absent skein deploy blog", 1, "find the Dockerfile", "--no-build", "v1-absent", "nothing was changed")
	u.run("skein stack deploy --build -c compose.yaml blog", 1, "find the Dockerfile", "--no-build")
	u.run("skein pull -q $IMAGE && skein tag $IMAGE $IMAGE-own", 0)
	u.run("IMAGE=$IMAGE-own skein deploy blog", 1, "this cluster has its own")
	u.run("skein plan --strict blog && skein apply --strict blog", 0, "is pulled instead of built")
	u.awaitPage(u.url(0, 80), "v1")
	u.run("skein deploy --strict blog", 0, "No changes.")

	t.Log("The override works, whether another app has port 80 or routes have it.")
	paste := func(file, refusal string) { u.write(file, strings.Split(refusal, "\n\n")[1]) }
	paste("prod/shop.yaml", u.run("skein deploy shop", 1, "App blog (service blog_web) must change", "!reset []"))
	u.run("skein deploy -f compose.yaml -f prod/shop.yaml shop", 0)
	u.run("sed s/shop/blog/ prod/shop.yaml >prod/blog.yaml && skein deploy -f compose.yaml -f prod/blog.yaml blog", 0)
	paste("compose.override.yaml", u.run("skein deploy wiki", 1, "serves the cluster's routes", "!reset []"))
	u.run("skein deploy wiki", 0)
	for _, app := range []string{"shop", "blog", "wiki"} {
		u.awaitByRoute(app+"-web.example.com/", "status 200", "v1")
	}

	t.Log("A forgotten -f is repeated, and an incomplete one is named. Another checkout is no reason to.")
	const allFiles = "-f compose.yaml -f compose.override.yaml -f prod/worker.yaml"
	u.write("prod/worker.yaml", "services: {worker: {image: $IMAGE}}")
	u.run("skein deploy "+allFiles+" wiki", 0)
	u.run("skein plan --strict wiki", 0, "As in the last deploy: "+allFiles, "No changes.")
	u.run("skein plan --strict -f compose.yaml -f compose.override.yaml wiki", 0, "this plan removes services", "pass "+allFiles+"\n- service wiki_worker")

	u.write("ci/prod/worker.yaml", "services: {}")
	plan := u.run("cp *.yaml ci && cd ci && skein plan "+allFiles+" wiki", 0, "- service wiki_worker")
	if strings.Contains(plan, "this plan removes services") {
		t.Errorf("files of the same names got a warning:\n%s", plan)
	}
}
