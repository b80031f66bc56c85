package supervisor

import "testing"

func TestAFailedUpgradeIsKeptForTheDaemon(t *testing.T) {
	e := newEnv(t)

	for program, wantsError := range map[string]bool{"/proc/self/exe": false, "/bin/false": true} {
		sup, err := Ensure(e.ctx, program, e.cfg)
		e.must(err)

		if err := UpgradeError(sup); (err != nil) != wantsError {
			t.Errorf("upgrade to %s: got %v", program, err)
		}

		sup.(*client).mu.Lock()
		sup.(*client).build = "that of a successor"
		sup.(*client).mu.Unlock()
		if err := UpgradeError(sup); err != nil {
			t.Errorf("upgrade to %s: the error outlasts its supervisor: %v", program, err)
		}

		e.must(sup.Close())
	}
}
