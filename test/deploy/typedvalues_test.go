package deploy

import (
	"strings"
	"testing"
)

// TestValuesArriveWhole has a password with a $, and a version that YAML reads as a number.
func TestValuesArriveWhole(t *testing.T) {
	u := newUser(t)
	u.env = append(u.env, "NAME=whole")
	u.write("compose.yaml", strings.Replace(scriptedApp, "environment: {", `environment: {VERSION: 24.10, PASSWORD: "${PASSWORD}", `, 1))
	runHidingRest := func(line string, code int, want ...string) {
		t.Helper()
		if out := u.run(line, code, want...); strings.Contains(out, "mQ2v") {
			t.Errorf("%s shows the rest of the password:\n%s", line, out)
		}
	}

	u.write(".env", "PASSWORD=Xk9$mQ2v")
	runHidingRest("skein deploy", 1, ".env: the value of PASSWORD", "--allow PASSWORD")
	runHidingRest("skein stack deploy -c compose.yaml $NAME", 1, "--allow PASSWORD")
	runHidingRest("skein stack config -c compose.yaml", 0, ".env: the value of PASSWORD", `"24.10"`)

	runHidingRest("skein deploy --allow PASSWORD", 0)
	runHidingRest("skein deploy --strict", 0, "No changes.")
	runHidingRest("skein env set COLOR=red", 0)
	u.awaitByRoute("whole.test/env/VERSION", "24.10")

	u.write(".env", "PASSWORD='Xk9$mQ2v'")
	runHidingRest("skein deploy", 0)
	u.awaitByRoute("whole.test/env/PASSWORD", "Xk9$mQ2v")
	u.run("skein stack rm $NAME", 0)
}
