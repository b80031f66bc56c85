package deploy

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api/project"
)

func TestALogRepeatsAWaitRarely(t *testing.T) {
	for _, tt := range []struct {
		name           string
		seconds, lines int
	}{
		{name: "quick", seconds: 59},
		{name: "slow", seconds: 65, lines: 1},
		{name: "five minutes", seconds: 300, lines: 4},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log strings.Builder
				v := newBriefView(&log, func([]string) {})

				var d project.Deploy
				d.State = project.Running
				for second := range tt.seconds {
					d.Services = []project.Progress{{Name: "db", State: project.Running, Wanted: 1, Pace: fmt.Sprint(second, " MB")}}
					v.show(d)
					time.Sleep(time.Second)
				}

				if strings.Count(log.String(), "\n") != tt.lines {
					t.Errorf("want %d lines:\n%s", tt.lines, &log)
				}
			})
		})
	}
}
