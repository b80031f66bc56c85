package migrate

import "skein/manager/store"

// Releases up to 0.10.0 stored the arguments of a backup's dump, load and check commands in its errors. They often hold a password, and
// readers see these texts.
var (
	backupsWithoutArguments        = documentStep("backups-without-arguments", "backups", stripBackupState)
	alertsWithoutArguments         = documentStep("alerts-without-arguments", "alerts", stripAlert)
	resolvedAlertsWithoutArguments = documentStep("resolved-alerts-without-arguments", "alerts-resolved", stripAlert)
)

func stripBackupState(_ store.ReadTx, _ string, state fields) {
	for _, name := range []string{"Save", "Verify"} {
		if attempts := get[fields](state, name); stripField(attempts, "Error") {
			state.set(name, attempts)
		}
	}

	runs := get[[]fields](state, "Runs")
	for _, run := range runs {
		for _, name := range []string{"Error", "Note"} {
			if stripField(run, name) {
				state.set("Runs", runs)
			}
		}
	}
}

func stripAlert(_ store.ReadTx, _ string, alert fields) {
	if get[string](alert, "Kind") == "backup" {
		stripField(alert, "Message")
	}
}

// stripField removes the arguments of commands from a text, and reports whether it had any.
func stripField(object fields, name string) bool {
	text := get[string](object, name)
	stripped := stripArguments(text)
	if stripped == text {
		return false
	}

	object.set(name, stripped)
	return true
}
