package standby

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/grpc"

	"skein/manager/api/volumepb"
)

// snapshotSource copies the sender's disk, and returns what puts the machine back to that.
func (p *pair) snapshotSource() (goBack func()) {
	saved := p.t.TempDir()
	must(0, os.CopyFS(saved, os.DirFS(p.from.dir)))

	return func() {
		p.from.dir = p.t.TempDir()
		must(0, os.CopyFS(p.from.dir, os.DirFS(saved)))
		p.from.restart(0)
	}
}

func (p *pair) goodRound() { must(p.round()) }

func (p *pair) failingRound() {
	p.t.Helper()
	if _, err := p.round(); err == nil {
		p.t.Fatal("the round has succeeded")
	}
}

// editedStream lets a test change or lose what a sender sends.
type editedStream struct {
	grpc.ClientStream
	edit func(*volumepb.Part) error
}

func (s editedStream) SendMsg(m any) error {
	if s.edit != nil {
		if err := s.edit(m.(*volumepb.Part)); err != nil {
			return err
		}
	}
	return s.ClientStream.SendMsg(m)
}

func (p *pair) roundWithout(isLost func(*volumepb.Part) bool) {
	p.edit = func(part *volumepb.Part) error {
		if isLost(part) {
			return errors.New("cut off")
		}
		return nil
	}
	p.failingRound()
	p.edit = nil
}

func (p *pair) roundThatNeverArrives() { p.roundWithout(func(*volumepb.Part) bool { return true }) }

func (p *pair) roundThatLosesItsEnd() { p.roundWithout((*volumepb.Part).GetEnd) }

func (p *pair) roundToOlderNode() {
	p.edit = func(part *volumepb.Part) error {
		part.Counts = nil
		return nil
	}
	p.goodRound()
	p.edit = nil
}

func (p *pair) roundFromOlderNode() {
	p.from.counter.write = func(string, any) error { return nil }
	p.roundToOlderNode()
	p.from.restart(0)
}

func (p *pair) roundFromFullVolume() {
	p.from.counter.write = func(string, any) error { return syscall.EDQUOT }
	p.goodRound()
	p.from.restart(0)
}

func (p *pair) roundToThirdNode() {
	other := *p
	other.toID = "third"
	other.to = &node{dir: p.t.TempDir()}
	other.to.restart(0)
	other.goodRound()
}

func (p *pair) raiseGeneration() {
	for _, stamp := range p.stamps {
		stamp.Generation++
		must(0, p.from.Store.Stamp(stamp.Name, stamp.Id, stamp.Generation))
	}
	p.from.restart(0)
}

func (p *pair) rejoinStandby() { p.toID += "-again" }

func (p *pair) restartBoth() {
	p.from.restart(0)
	p.to.restart(0)
}

func (p *pair) drop() {
	counted := must(p.from.Count(p.t.Context(), &volumepb.CountRequest{Volumes: p.stamps}))
	must(p.to.Drop(p.t.Context(), &volumepb.DropRequest{Names: names, Counts: counted.Counts}))
}

// roundThatCannotKeep keeps the first copy, and fails to write the record of the second spare.
func (p *pair) roundThatCannotKeep() {
	obstacle := filepath.Join(p.to.copies.dir("log"), "volume.json.before")
	must(0, os.RemoveAll(obstacle))
	must(0, os.MkdirAll(obstacle+"/x", 0o700))
	p.failingRound()
	must(0, os.RemoveAll(obstacle))
}

func (p *pair) markedSpares() (count int) {
	for _, v := range p.to.Store.List() {
		if v.WasAhead {
			count++
		}
	}
	return count
}

func TestCopyThatIsAheadIsKeptOnce(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name             string
		beforeFirstRound bool
		// then is done twice after the source has gone back by one round.
		then      func(*pair)
		wantSpare string
	}{
		{name: "the next round", then: (*pair).goodRound, wantSpare: "new"},
		{name: "a snapshot from before the first round", beforeFirstRound: true, then: (*pair).goodRound, wantSpare: "new"},
		{name: "tries that never arrive", then: (*pair).roundThatNeverArrives, wantSpare: "new"},
		{name: "tries that break off", then: (*pair).roundThatLosesItsEnd, wantSpare: "new"},
		{name: "rounds to another node", then: (*pair).roundToThirdNode, wantSpare: "new"},
		{name: "the leader drops the copy", then: (*pair).drop, wantSpare: "new"},
		{name: "a spare cannot be written", then: (*pair).roundThatCannotKeep, wantSpare: "new"},
		{name: "the standby joins again", then: (*pair).rejoinStandby, wantSpare: "new"},
		{name: "another generation", then: (*pair).raiseGeneration},
		{name: "an older sender", then: (*pair).roundFromOlderNode},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			p := newPair(t)
			p.write("old")
			if !c.beforeFirstRound {
				p.goodRound()
			}
			goBack := p.snapshotSource()
			p.write("new")
			p.goodRound()

			goBack()
			c.then(p)
			c.then(p)
			p.goodRound()
			p.restartBoth()

			p.wantSpares(c.wantSpare)
			if c.wantSpare != "" && p.markedSpares() != len(names) {
				t.Errorf("not all spares are marked: %+v", p.to.Store.List())
			}
		})
	}
}

func TestOnlyGoingBackMakesASpareInRandomHistories(t *testing.T) {
	t.Parallel()
	acts := []struct {
		name string
		do   func(*pair)
	}{
		{"round", (*pair).goodRound},
		{"unreachable", (*pair).roundThatNeverArrives},
		{"lost end", (*pair).roundThatLosesItsEnd},
		{"older receiver", (*pair).roundToOlderNode},
		{"older sender", (*pair).roundFromOlderNode},
		{"full volume", (*pair).roundFromFullVolume},
		{"third node", (*pair).roundToThirdNode},
		{"generation", (*pair).raiseGeneration},
		{"rejoin", (*pair).rejoinStandby},
		{"restart", (*pair).restartBoth},
		{"drop", (*pair).drop},
	}
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 0))
			p := newPair(t)
			p.write("old")
			p.goodRound()

			var history []string
			for _, i := range random.Perm(len(acts)) {
				history = append(history, acts[i].name)
				acts[i].do(p)
				if random.IntN(2) == 0 {
					history = append(history, "round")
					p.goodRound()
				}
				if len(p.spares()) > 0 {
					t.Fatalf("a spare was made after: %s", strings.Join(history, ", "))
				}
			}

			goBack := p.snapshotSource()
			p.write("new")
			p.goodRound()
			goBack()
			p.goodRound()
			p.wantSpares("new")
		})
	}
}
