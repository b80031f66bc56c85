package destination

import (
	"os"
	"os/exec"
	"testing"
)

func TestTheDaemonGetsResticWhileItRuns(t *testing.T) {
	t.Cleanup(func() { resticStarted.Store(nil) })
	OnResticStart(func(p *os.Process) { _ = p.Kill() })
	if err := runTied(exec.Command("sleep", "60"), disguise{}); exitCode(err) != -1 {
		t.Errorf("the program was not killed: %v", err)
	}
}
