package deploy

import (
	"fmt"
	"strings"
	"testing"
)

func TestNoOutputHasAnOutsideValue(t *testing.T) {
	u := newUser(t)
	shop := fmt.Sprint("hiding", u.port())
	u.write("Dockerfile", "FROM "+u.image("v1")+"\nARG NPM\nWORKDIR /${NPM}\n")
	u.write(".dockerignore", "*\n")
	u.write("compose.yaml", `services:
  web:
    build: {context: ., args: {NPM: "${NPM}"}}
    command: [serve, "-n", "${WORKERS}", "--pepper=${PEPPER}", --requirepass, marker-literal]
    env_file: app.env
    environment: {MODE: "${MODE}", LEVEL: "${LEVEL:-info}"}
    secrets: [key]
    deploy: {replicas: 0}
secrets:
  key: {file: key.txt}
`)
	writeValues := func(n int, mode string) {
		u.write(".env", fmt.Sprintf("NPM=marker-arg%d\nPEPPER=marker-env%[1]d\nWORKERS=%[1]d\nMODE=%s\n", n, mode))
		u.write("app.env", fmt.Sprintf("MAILER=marker-file%d\nREGION=eu%[1]d\n", n))
		u.write("key.txt", fmt.Sprintf("marker-secret%d", n))
	}
	wantNoValue := func(line string, wanted ...string) {
		t.Helper()
		out := u.run(line, 0, wanted...)
		for _, value := range []string{"marker-", "eu1", "eu2", "staging", "production"} {
			if strings.Contains(out, value) {
				t.Errorf("%s shows %q:\n%s", line, value, out)
			}
		}
	}

	writeValues(1, "staging")
	wantNoValue("BUILDKIT_PROGRESS=plain skein deploy "+shop, "WORKDIR /(hidden)")

	writeValues(2, "production")
	u.run("skein plan --show-credentials "+shop, 0, "eu1 → eu2")
	wantNoValue("BUILDKIT_PROGRESS=rawjson skein plan --format json "+shop, "(hidden, changed)")
	wantNoValue("skein deploy " + shop)
	wantNoValue("skein stack diff "+shop, "REGION: (hidden) → (hidden, changed)", "Args[2]: (hidden) → (hidden, changed)")
	wantNoValue("skein service history "+shop+"_web --diff 1 2", "REGION=(hidden, changed)")
	wantNoValue("skein stack history " + shop)

	u.run(fmt.Sprintf("skein user create --role read:%s %[1]s", shop), 0)
	ofReader := "SKEIN_TOKEN=" + u.run("skein token create "+shop+" 2>/dev/null", 0) + " skein "
	wantNoValue(ofReader + "service inspect " + shop + "_web")
	wantNoValue(ofReader+"service inspect --format '{{.Spec.TaskTemplate.ContainerSpec.Args}}' "+shop+"_web", "[serve -n <hidden> --pepper=<hidden> --requirepass <hidden>]")
	u.run("skein stack rm "+shop, 0)
}
