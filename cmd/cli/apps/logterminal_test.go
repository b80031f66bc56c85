package apps

import "testing"

func TestFollowerIsToldOfATerminalsLog(t *testing.T) {
	var printed []logLine
	keep := func(l logLine) error {
		printed = append(printed, l)
		return nil
	}

	err := mergeLogs(t.Context(), []logReader{refuseTerminalLog("web")}, logFlags{follow: true, tail: -1}, keep)
	if err == nil || len(printed) != 1 || !printed[0].stderr {
		t.Errorf("got %v after the lines %v, want an error after one notice", err, printed)
	}
}
