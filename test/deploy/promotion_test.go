package deploy

import (
	"fmt"
	"strings"
	"testing"
)

func TestPromotionRunsTheImagesOfStaging(t *testing.T) {
	u := newUser(t)
	shop := fmt.Sprint("live", u.port())
	staging := "staging" + shop
	u.write("Dockerfile", "FROM "+u.image("v1")+"\nARG RELEASE API\nENV VERSION=$RELEASE-$API\n")
	u.write("compose.yaml", `services:
  web:
    build: {context: ., args: {RELEASE: "${RELEASE:?}", API: "${API}"}}
    routes: ["${COMPOSE_PROJECT_NAME}.test:8080"]
    # A plan covers its nodes, and other tests change which one is the emptiest.
    deploy: {update_config: {monitor: 100ms}, placement: {constraints: [node.role==manager]}}
`)
	u.write(".env", "API=one\n")
	u.write("staging.env", "API=one\n")

	deployer := func(stack string) string {
		u.run(fmt.Sprintf("skein user create --role deploy:%s %[1]s", stack), 0)
		return "SKEIN_TOKEN=" + u.run("skein token create "+stack+" 2>/dev/null", 0) + " skein "
	}
	ofStaging, ofShop := deployer(staging), deployer(shop)
	promote := shop + " --images-from " + staging
	wantNoName := func() {
		t.Helper()
		if names := u.run("skein image ls --cluster", 0); strings.Contains("\n"+names, "\n"+shop+"-web") {
			t.Fatalf("the name has moved:\n%s", names)
		}
	}

	u.run("skein deploy "+promote, 1, "has no deploys")
	u.run("RELEASE=r1 "+ofStaging+"deploy --env-file staging.env "+staging, 0, "succeeded")
	u.run("mv Dockerfile Dockerfile.away", 0)

	u.run(ofShop+"deploy "+promote, 1, "image-ro:NAME")
	u.run(fmt.Sprintf("skein user update %s --grant-add image-ro:%s-web", shop, staging), 0)
	u.run("API=two "+ofShop+"deploy "+promote, 1, "build argument API", "--allow API")
	u.run(ofShop+"plan "+promote, 0, "Images of "+staging+".1")
	wantNoName()

	u.run(ofShop+"apply "+promote, 0, "succeeded")
	u.awaitByRoute(shop+".test", "status 200: r1-one")
	u.run("skein service inspect --format '={{.Spec.TaskTemplate.ContainerSpec.Image}}' "+shop+"_web", 0, "="+shop+"-web:latest@")
	u.run("RELEASE=other skein deploy "+promote, 0, "No changes")

	u.run("mv Dockerfile.away Dockerfile", 0)
	u.run("RELEASE=r2 "+ofStaging+"deploy "+staging, 0, "succeeded")
	u.run("skein deploy "+promote, 0, "Images of "+staging+".2", "succeeded")

	// Production runs staging's last good images already, so this promotion would change nothing.
	u.run(`echo 'ENTRYPOINT ["/missing"]' >>Dockerfile`, 0)
	u.run("RELEASE=r3 "+ofStaging+"deploy "+staging, 2, "rolled back")
	u.run("skein deploy "+promote, 1, "was rolled back", "--allow "+staging+".3")
	u.run("skein deploy "+promote+" --allow "+staging+".3", 0, "No changes")

	u.run("skein stack rm -v "+staging, 0)
	u.run("skein service update --force "+shop+"_web", 0)
	u.awaitByRoute(shop+".test", "status 200: r2-one")
	u.run("skein stack rm "+shop, 0)
}
