package main

import (
	"os"
	"path/filepath"
	"testing"

	"skein/cmd/dev"
)

func TestOnlyAlarmsAboutLivingNodesFailATrial(t *testing.T) {
	const victimDown = "msg=\"node is down\" node=id-victim\n"
	for _, c := range []struct {
		name                  string
		beforeKill, afterKill string // what the survivor logs
		passes                bool
	}{
		{"only the victim is down", "", victimDown, true},
		{"the victim was down while it lived", victimDown, victimDown, false},
		{"the survivor is down", "", victimDown + "msg=\"node is down\" node=id-survivor\n", false},
		{"the survivor is unfit", "", victimDown + "msg=\"this node is unfit\"\n", false},
		{"the death is not logged", "", "", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			survivor := &dev.Node{StateDir: filepath.Join(t.TempDir(), "state")}
			victim := &dev.Node{StateDir: filepath.Join(t.TempDir(), "state")}
			writeLog := func(n *dev.Node, text string) {
				if err := os.WriteFile(filepath.Join(filepath.Dir(n.StateDir), "daemon.log"), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			w := newAlarmWatch(map[string]*dev.Node{"id-survivor": survivor, "id-victim": victim}, func() {})
			writeLog(victim, "")
			writeLog(survivor, c.beforeKill)
			w.excuse([]*dev.Node{victim})
			writeLog(survivor, c.beforeKill+c.afterKill)
			if err := w.finish(); (err == nil) != c.passes {
				t.Errorf("got the error %v, want passing: %v", err, c.passes)
			}
		})
	}
}
