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
	wantNoneOf := func(line, out string, values ...string) {
		t.Helper()
		for _, value := range values {
			if strings.Contains(out, value) {
				t.Errorf("%s shows %q:\n%s", line, value, out)
			}
		}
	}
	wantNoValueIn := func(line, out string) {
		t.Helper()
		wantNoneOf(line, out, "marker-", "eu1", "eu2", "staging", "production")
	}
	wantOnlyPlainWords := func(line string, wanted ...string) {
		t.Helper()
		wantNoneOf(line, u.run(line, 0, wanted...), "marker-", "eu1", "eu2")
	}
	wantNoValue := func(line string, wanted ...string) {
		t.Helper()
		wantNoValueIn(line, u.run(line, 0, wanted...))
	}

	writeValues(1, "staging")
	wantNoValue("BUILDKIT_PROGRESS=plain skein deploy "+shop, "WORKDIR /(hidden)")

	writeValues(2, "production")
	u.run("skein plan --show-credentials "+shop, 0, "eu1 → eu2")
	wantOnlyPlainWords("BUILDKIT_PROGRESS=rawjson skein plan --format json "+shop, "(hidden, changed)")
	wantOnlyPlainWords("skein deploy " + shop)
	wantOnlyPlainWords("skein stack diff "+shop, "MODE: staging → production", "REGION: (hidden) → (hidden, changed)", "Args[2]: (hidden) → (hidden, changed)")
	wantOnlyPlainWords("skein service history "+shop+"_web --diff 1 2", "MODE=production", "REGION=(hidden, changed)")
	wantNoValue("skein stack history " + shop)

	u.run(fmt.Sprintf("skein user create --role read:%s %[1]s", shop), 0)
	ofReader := "SKEIN_TOKEN=" + u.run("skein token create "+shop+" 2>/dev/null", 0) + " skein "
	wantNoValue(ofReader + "service inspect " + shop + "_web")
	wantNoValue(ofReader + "deploy inspect " + shop)
	wantNoValueIn("a reader's diff", u.run(ofReader+"stack diff "+shop, 1))
	wantNoValue(ofReader+"service inspect --format '{{.Spec.TaskTemplate.ContainerSpec.Args}}' "+shop+"_web", "[serve -n <hidden> --pepper=<hidden> --requirepass <hidden>]")

	// The task prints the values of two secrets and of a variable, and a line of an uploaded file.
	u.write("main.py", "raise LoginError\n")
	u.write("compose.yaml", `services:
  crash:
    image: `+u.image("v1")+`
    command: [exit, "3", "login failed with marker-secret2 / marker-token / ${PEPPER} at raise LoginError"]
    secrets: [key, token]
    volumes: ["./main.py:/main.py:ro"]
    deploy: {replicas: "${REPLICAS:-1}"}
secrets:
  key: {file: key.txt}
  token: {environment: TOK}
`)
	const hiddenLine = "login failed with (hidden) / (hidden) / (hidden) at raise LoginError"
	wantHiddenLine := func(line string) {
		t.Helper()
		out, _ := u.try(line) // A deploy and "why" exit with an error for a service that crashes.
		if !strings.Contains(out, hiddenLine) {
			t.Errorf("%s does not show %q:\n%s", line, hiddenLine, out)
		}
		wantNoValueIn(line, out)
	}
	wantHiddenLine("TOK=marker-token skein deploy " + shop)
	wantHiddenLine(ofReader + "grep 'login failed'")

	// The rollback has removed the service, so it is made again, and crashes outside a deploy.
	u.run("REPLICAS=0 TOK=marker-token skein deploy "+shop, 0)
	u.run("skein service scale -d "+shop+"_crash=1", 0)
	u.await("skein why "+shop+"_crash || true", "exit code 3", "login failed")
	wantHiddenLine("skein why " + shop + "_crash")
	wantHiddenLine(ofReader + "why " + shop + "_crash")
	wantHiddenLine(ofReader + "service logs " + shop + "_crash")
	wantHiddenLine(ofReader + "grep 'login failed'")
	const failedContainer = `$(skein service ps --no-trunc --format '{{.Name}}.{{.ID}} {{.CurrentState}}' %s_crash | awk '/Failed/ {print $1; exit}')`
	u.await("echo "+fmt.Sprintf(failedContainer, shop), "_crash.1.")
	wantHiddenLine(ofReader + "container logs " + fmt.Sprintf(failedContainer, shop))
	u.run("skein service logs "+shop+"_crash", 0, "marker-secret2 / marker-token / marker-env2")
	u.run("skein stack rm "+shop, 0)
}
