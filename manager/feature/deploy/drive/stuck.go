package drive

import (
	"fmt"
	"strings"
	"time"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// stuckAfter is how long a deploy may make no progress before "skein status" says so. It leaves time for an ordinary pull and a first
// health check. Only MaxStall or the user's timeout ends the deploy.
const stuckAfter = 2 * time.Minute

// Stall is what a deploy waits for that has stopped making progress.
type Stall struct {
	Service string // the name of the one that holds it up
	Text    string
}

// Stuck returns, by stack, what each deploy waits for that has stopped making progress.
func Stuck(tx store.ReadTx, latest map[string]project.Deploy, now time.Time) map[string]Stall {
	stuck := map[string]Stall{}
	for stack, d := range latest {
		if d.State.Done() {
			continue
		}
		if rec := ledger.Load(tx, d.ID); rec != nil {
			p := &pass{Record: rec, tx: &ledger.Collector{ReadTx: tx}, now: now}
			if text := p.whyStuck(); text != "" {
				stuck[stack] = Stall{Service: stepToBlame(p.unfinishedSteps()).Name, Text: text}
			}
		}
	}
	return stuck
}

// whyStuck returns "" for a deploy that moves on, or that waits as its owner has asked.
func (p *pass) whyStuck() string {
	unfinished := p.unfinishedSteps()
	pause, limited := p.longestPause(unfinished)
	idle := p.now.Sub(p.Progress)
	if len(unfinished) == 0 || !limited || idle < stuckAfter+pause {
		return ""
	}
	return fmt.Sprintf("no progress for %v: %s", idle.Round(time.Second), describeWait(stepToBlame(unfinished)))
}

// describeWait says how far the service of an unfinished step is, and what it waits for.
func describeWait(st *ledger.Step) string {
	return strings.TrimSuffix(fmt.Sprintf("service %s has %d of %d tasks ready: %s", st.Name, st.Ready, st.Wanted, st.Detail), ": ")
}
