package migrate

import (
	"fmt"
	"strings"
	"testing"

	"skein/manager/api/backup/commandtext"
	"skein/manager/store/storetest"
)

func TestStoredErrorsLoseTheirArguments(t *testing.T) {
	const (
		old      = `"node a: [\"mysql\" \"-phunter22\"] exited with 2: \"denied\""`
		stripped = `"node a: the command \"mysql\" exited with 2: \"denied\""`
	)
	tests := []struct {
		name, id string
		step     step
		stored   string // with TEXT for the error
		want     string
	}{
		{"backup", "backups/t/pg", backupsWithoutArguments, `{"Save":{"Failures":2,"Error":TEXT},"Verify":{}}`, stripped},
		{"verification", "backups/t/pg", backupsWithoutArguments, `{"Save":{},"Verify":{"Error":TEXT}}`, stripped},
		{"runs", "backups/t/", backupsWithoutArguments, `{"Runs":[{"Size":1},{"Error":TEXT},{"Note":TEXT}]}`, stripped},
		{"alert", "alerts/backup/volume/pg", alertsWithoutArguments, `{"Kind":"backup","ID":"a","Message":TEXT}`, stripped},
		{"resolved alert", "alerts-resolved/1", resolvedAlertsWithoutArguments, `{"Kind":"backup","Message":TEXT}`, stripped},
		{"alert of another kind", "alerts/disk/node/a", alertsWithoutArguments, `{"Kind":"disk","Message":TEXT}`, old},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := storetest.NewCluster(t, nil)
			putDocument(t, s, test.id, strings.ReplaceAll(test.stored, "TEXT", old))

			runTwice(t, s, test.step)

			wantDocument(t, s, test.id, strings.ReplaceAll(test.stored, "TEXT", test.want))
		})
	}
}

func TestOlderErrorsCutAnywhere(t *testing.T) {
	// No message has this letter, so the test finds any part of the password.
	const password = "ZZZZZZZZ"

	exited := func(output string, command ...string) string {
		return fmt.Sprintf("node a: %.200q exited with 2: %q", command, output)
	}
	dump := []string{"mysqldump", "-p" + password}
	longScript := strings.Repeat("true; ", 40) + password
	current := commandtext.Name("dump", dump) + fmt.Sprintf(" exited with 2: %q", `want ["a"]`)

	tests := []struct{ name, text, keeps string }{
		{"exit code", exited("access denied", dump...), `"mysqldump" exited with 2: "access denied"`},
		{"no output", fmt.Sprintf("%q has printed nothing", dump), "has printed nothing"},
		{"two nodes", exited("first", dump...) + "\n" + exited("second", dump...), "second"},
		{"brackets in an argument", exited("denied", "sh", `["a"] \"] `+password), "denied"},
		{"a line as the program", exited("", "mysqldump -p"+password), "mysqldump"},
		{"a variable as the program", exited("", "P="+password, "pg_dump"), "exited with 2"},
		{"echo", exited("unknown: -p"+password, dump...), "unknown"},
		{"echo of a shortened argument", exited(longScript, "sh", "-c", longScript), "exited with 2"},
		{"echo without its beginning", exited("ZZ"+strings.Repeat(".", 498), dump...), "exited with 2"},
		{"this version's error", current, current},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := stripArguments(test.text); !strings.Contains(got, test.keeps) || stripArguments(got) != got {
				t.Errorf("got %s, want a stable text with %s", got, test.keeps)
			}

			for end := range len(test.text) + 1 {
				if got := stripArguments(test.text[:end] + ". See: skein backup status"); strings.Contains(got, "Z") {
					t.Fatalf("cut at %d: %s", end, got)
				}
			}
		})
	}
}
