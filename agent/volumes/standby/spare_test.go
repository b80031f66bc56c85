package standby

import (
	"os"
	"strings"
	"testing"

	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
)

// spares returns the first word in each spare volume of the standby's node, by the volume that it is of.
func (p *pair) spares() map[string]string {
	words := map[string]string{}
	for _, v := range p.to.Store.List() {
		if of, _, isSpare := volume.ParseSpareName(v.Name); isSpare {
			words[of] += string(must(os.ReadFile(p.to.Store.Path(v.Name) + "/file"))[:3])
			if v.ID == "" || len(v.Labels) > 0 {
				p.t.Errorf("spare %+v: want an identity, and no labels", v)
			}
		}
	}
	return words
}

func (p *pair) wantSpares(word string) {
	p.t.Helper()
	spares := p.spares()
	for _, name := range names {
		if spares[name] != word {
			p.t.Errorf("the spares have %q, want %q in each", spares, word)
		}
	}
}

func TestKeepLeavesNoStandbyCopy(t *testing.T) {
	p := newPair(t)
	p.write("old")
	must(p.round())
	for range 2 { // A leader may not have heard the answer.
		must(p.to.Keep(t.Context(), &volumepb.KeepRequest{Names: names}))
	}
	if _, err := p.to.Seal(t.Context(), &volumepb.Names{Names: names}); err == nil {
		t.Error("there is a standby copy still")
	}
	p.write("newer")
	must(p.round())
	p.to.restart(0)
	p.wantSpares("old")
}

func TestDuplicateOutlivesTheNextRound(t *testing.T) {
	p := newPair(t)
	p.write("old")
	must(p.round())
	request := &volumepb.KeepRequest{Names: names, Duplicate: true}

	p.to.restart(1 << 60)
	if _, err := p.to.Keep(t.Context(), request); err == nil || !strings.Contains(err.Error(), "too full") {
		t.Errorf("on a full disk: got %v", err)
	}
	p.wantSpares("")

	p.to.restart(0)
	must(p.to.Keep(t.Context(), request))
	p.write("newer")
	must(p.round())
	p.wantSpares("old")
	p.promote("newer")
}

// Otherwise a volume that joins a set would turn the good copies of the others into spares.
func TestAMissingCopyIsNoReplacedData(t *testing.T) {
	round := &volumepb.Round{Volumes: []*volumepb.Stamp{{Name: "added", Id: "x", Generation: 1}}, ContinuesFrom: []uint64{1}}

	if overwritesReplacedData(round, []state{{}}) {
		t.Error("a volume that has no copy yet counts as replaced")
	}
}

func TestRoundKeepsCopyOfReplacedData(t *testing.T) {
	for name, c := range map[string]struct {
		id            string // empty: the same
		continuesFrom []uint64
		wantSpare     string
	}{
		"moved":                          {continuesFrom: []uint64{1, 1}},
		"restored":                       {continuesFrom: []uint64{1, 2}, wantSpare: "old"},
		"created again":                  {id: "other", continuesFrom: []uint64{1, 1}, wantSpare: "old"},
		"an older leader":                {},
		"created again, an older leader": {id: "other", wantSpare: "old"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			p.write("old")
			must(p.round())
			p.stamps[1].Generation++
			if c.id != "" {
				p.stamps[1].Id = c.id
			}
			must(p.to.Expect(t.Context(), &volumepb.Round{Id: "next", Volumes: p.stamps, ContinuesFrom: c.continuesFrom}))
			p.wantSpares(c.wantSpare)
		})
	}
}
