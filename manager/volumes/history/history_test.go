package history

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
)

const anonymous = "db.1.data-0a1b2c"

func hour(n int) time.Time { return time.Date(2026, 5, 1, n, 0, 0, 0, time.UTC) }

// saved returns a backup of an hour. A member is NAME or NAME:IDENTITY, and has the identity "a" by default.
func saved(at int, members ...string) volume.Point {
	p := volume.Point{Kind: volume.BackupPoint, Time: hour(at), Node: "n1", Target: "nas"}
	for _, m := range members {
		name, identity, given := strings.Cut(m, ":")
		if !given {
			identity = "a"
		}
		p.Members = append(p.Members, volume.Member{Name: name, Identity: identity, Size: 100 << 20, Stored: 10 << 20, File: name + "@" + strconv.Itoa(at)})
	}
	return p
}

func with(p volume.Point, change func(*volume.Point)) volume.Point {
	p.Members = slices.Clone(p.Members)
	change(&p)
	return p
}

func verified(p volume.Point) volume.Point {
	return with(p, func(p *volume.Point) { p.Verified = volume.ProofHealthy })
}

func incomplete(p volume.Point) volume.Point { return with(p, func(p *volume.Point) { p.Missing = 1 }) }

func as(kind volume.PointKind, p volume.Point) volume.Point {
	return with(p, func(p *volume.Point) { p.Kind = kind })
}

func live(state volume.State, members ...string) volume.Point {
	return with(saved(23, members...), func(p *volume.Point) { p.Kind, p.State = volume.LivePoint, state })
}

func hours(points []volume.Point) string {
	var list []string
	for _, p := range points {
		list = append(list, strconv.Itoa(p.Time.Hour()))
	}
	return strings.Join(list, ",")
}

// summary has the facts of a plan, without its sentences.
func summary(p volume.Plan) string {
	text := strings.Join(p.Volumes, "+")
	switch {
	case p.Refusal != "":
		return text + " refused"
	case p.Skipped != "":
		return text + " skipped"
	case p.Point != nil:
		text += " from " + strconv.Itoa(p.Point.Time.Hour())
	}
	if p.Loss != "" {
		text += " loses"
	}
	if p.Newer != nil {
		text += " newer " + hours(p.Newer)
	}
	if len(p.Diverged) > 0 {
		text += " diverged " + hours(p.Diverged)
	}
	return text
}

func TestPlanRestore(t *testing.T) {
	pg, both := []string{"pg"}, []string{"pg", "wal"}
	until := func(at int) func(volume.Point) bool {
		return func(p volume.Point) bool { return !p.Time.After(hour(at)) }
	}
	for name, c := range map[string]struct {
		history History
		request Restore
		want    string
	}{
		"the newest":                        {History{saved(1, "pg"), saved(2, "pg")}, Restore{Volumes: pg}, "pg from 2"},
		"no backup":                         {History{live(volume.Ready, "pg")}, Restore{Volumes: pg}, "pg refused"},
		"live data is replaced":             {History{live(volume.Ready, "pg"), saved(1, "pg")}, Restore{Volumes: pg}, "pg from 1 loses"},
		"nothing is lost of a reset":        {History{live(volume.New, "pg:b"), saved(1, "pg")}, Restore{Volumes: pg}, "pg from 1"},
		"a newer standby is named":          {History{live(volume.Away, "pg"), as(volume.StandbyPoint, saved(5, "pg")), saved(1, "pg")}, Restore{Volumes: pg}, "pg from 1 loses newer 5"},
		"the newest newer backup is named":  {History{saved(1, "pg"), saved(2, "pg"), saved(3, "pg")}, Restore{Volumes: pg, Allows: until(1)}, "pg from 1 newer 3"},
		"a later former standby is named":   {History{as(volume.SparePoint, saved(5, "pg.standby-20260501-050000")), saved(1, "pg")}, Restore{Volumes: pg}, "pg from 1 newer 5"},
		"a spare is not ranked":             {History{as(volume.SparePoint, saved(0, "pg.before-20260501-050000")), saved(1, "pg")}, Restore{Volumes: pg}, "pg from 1 diverged 0"},
		"one of two is refused":             {History{saved(1, "pg", "wal")}, Restore{Volumes: pg}, "pg refused"},
		"both are named":                    {History{saved(1, "pg", "wal")}, Restore{Volumes: both}, "pg+wal from 1"},
		"together":                          {History{saved(1, "pg", "wal")}, Restore{Volumes: pg, Together: true}, "pg+wal from 1"},
		"only":                              {History{saved(1, "pg", "wal")}, Restore{Volumes: pg, Only: true}, "pg from 1"},
		"under another name":                {History{live(volume.Ready, "pg", "wal"), saved(1, "pg", "wal")}, Restore{Volumes: pg, As: true}, "pg from 1"},
		"an anonymous volume goes along":    {History{saved(1, anonymous, "pg")}, Restore{Volumes: pg}, anonymous + "+pg from 1"},
		"an incomplete one is passed over":  {History{saved(1, "pg", "wal"), incomplete(saved(2, "pg"))}, Restore{Volumes: both}, "pg+wal from 1"},
		"moments are not mixed":             {History{saved(1, "pg", "wal"), saved(2, "pg")}, Restore{Volumes: both}, "pg from 2; wal refused"},
		"before a second volume was added":  {History{live(volume.Ready, "wal"), saved(1, "pg"), saved(2, "pg", "wal")}, Restore{Volumes: both, Gathered: true, Allows: until(1)}, "pg from 1 newer 2; wal skipped"},
		"the identity in use decides":       {History{live(volume.Lost, "pg:b"), saved(1, "pg"), saved(2, "pg:b")}, Restore{Volumes: pg}, "pg from 2 loses diverged 1"},
		"time alone does not decide":        {History{saved(1, "pg"), saved(2, "pg:b")}, Restore{Volumes: pg}, "pg refused"},
		"a person does":                     {History{saved(1, "pg"), saved(2, "pg:b")}, Restore{Volumes: pg, Chosen: true, Allows: until(1)}, "pg from 1 diverged 2"},
		"a backup from before identities":   {History{saved(1, "pg:"), saved(2, "pg")}, Restore{Volumes: pg}, "pg from 2"},
		"all: what is lost comes back":      {History{live(volume.Lost, "pg"), saved(1, "pg")}, Restore{Volumes: pg, Missing: true}, "pg from 1 loses"},
		"all: what is in order stays":       {History{live(volume.Ready, "pg"), saved(1, "pg")}, Restore{Volumes: pg, Missing: true}, "pg skipped"},
		"all: other data is not overlooked": {History{live(volume.Ready, "pg:b"), saved(1, "pg")}, Restore{Volumes: pg, Missing: true}, "pg refused"},
		"all: half a set is not in order":   {History{live(volume.Ready, "pg"), live(volume.Missing, "wal"), saved(1, "pg", "wal")}, Restore{Volumes: both, Missing: true}, "pg+wal from 1 loses"},
	} {
		if c.request.Allows == nil {
			c.request.Allows = until(23)
		}
		var got []string
		for _, plan := range c.history.PlanRestore(c.request) {
			got = append(got, summary(plan))
		}
		if strings.Join(got, "; ") != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestPlan(t *testing.T) {
	standby := as(volume.StandbyPoint, saved(5, "pg", "wal"))
	for name, c := range map[string]struct {
		history History
		action  volume.Action
		want    string
		note    string
	}{
		"a failover from a healthy node":  {History{live(volume.Ready, "pg", "wal"), standby}, volume.FailOver, "pg+wal from 5", ""},
		"a failover from a dead node":     {History{live(volume.Away, "pg", "wal"), standby, saved(1, "pg")}, volume.FailOver, "pg+wal from 5 loses", ""},
		"a backup newer than the standby": {History{live(volume.Away, "pg", "wal"), standby, saved(7, "pg")}, volume.FailOver, "pg+wal from 5 loses newer 7", ""},
		"no standby":                      {History{live(volume.Away, "pg")}, volume.FailOver, "pg", ""},
		"a move":                          {History{live(volume.Ready, "pg", "wal")}, volume.Move, "pg+wal from 23", ""},
		"removing a lost copy":            {History{live(volume.Lost, "pg", "wal"), standby, saved(1, "pg")}, volume.Remove, "pg from 23 loses", standby.String() + " becomes a spare, so pg, wal can no longer fail over"},
		"backups of other data":           {History{live(volume.Ready, "pg:b"), saved(1, "pg")}, volume.Remove, "pg from 23 loses", ""},
		"removing what was never made":    {History{live(volume.New, "pg")}, volume.Remove, "pg from 23", ""},
	} {
		plan := c.history.Plan(volume.PlanRequest{Action: c.action, Name: "pg", Node: "n1"})
		if got, note := summary(plan), strings.Join(plan.Notes, ""); got != c.want || note != c.note {
			t.Errorf("%s: %q with the note %q, want %q and %q", name, got, note, c.want, c.note)
		}
	}
}

func TestNobodyIsAskedWhatOnlyForceDecides(t *testing.T) {
	for risk, asks := range map[string]bool{"": true, "its node may still be writing": false} {
		standby := with(as(volume.StandbyPoint, saved(5, "pg")), func(p *volume.Point) { p.Risk = risk })
		plan := History{live(volume.Away, "pg"), standby}.Plan(volume.PlanRequest{Action: volume.FailOver, Name: "pg"})
		if plan.Risky() != asks {
			t.Errorf("with the risk %q, a person is asked: %v", risk, plan.Risky())
		}
	}
}

func TestPlanRetention(t *testing.T) {
	onOtherNode := with(saved(2, "pg"), func(p *volume.Point) { p.Node = "n2" })

	for name, c := range map[string]struct {
		keep    string
		history History
		want    string // removed/spared
	}{
		"a number":                          {"2", History{saved(1, "pg"), saved(2, "pg"), saved(9, "pg")}, "1/"},
		"an age":                            {"3h", History{saved(1, "pg"), saved(7, "pg"), saved(9, "pg")}, "1/"},
		"the last verified one":             {"1", History{verified(saved(1, "pg")), verified(saved(2, "pg")), saved(3, "pg"), saved(9, "pg")}, "3,1/2"},
		"former data keeps its number":      {"2", History{saved(1, "pg"), saved(2, "pg"), saved(3, "pg"), saved(7, "pg:b"), saved(8, "pg:b"), saved(9, "pg:b")}, "7,1/3,2"},
		"former data keeps two beyond age":  {"1h", History{verified(saved(1, "pg")), saved(2, "pg"), saved(3, "pg"), verified(saved(9, "pg:b"))}, "2/3,1"},
		"backups from before identities":    {"1", History{saved(1, "pg:"), saved(2, "pg:"), saved(9, "pg")}, "1/2"},
		"a set goes together":               {"1", History{saved(1, "pg", "wal"), saved(9, "pg", "wal")}, "1/"},
		"a member without a setting":        {"1", History{saved(1, "pg", "logs"), saved(2, "pg", "logs"), saved(9, "pg")}, "/2,1"},
		"anonymous volumes come and go":     {"1", History{saved(1, anonymous, "pg"), saved(9, "pg")}, "1/"},
		"an incomplete one pushes out none": {"2", History{saved(1, "pg", "wal"), incomplete(saved(2, "pg")), saved(9, "pg", "wal")}, "/"},
		"an incomplete one goes in time":    {"1", History{incomplete(saved(2, "pg")), saved(9, "pg", "wal")}, "2/"},
		"unless it is all that is left":     {"1", History{incomplete(saved(2, "pg")), saved(9, "pg:b", "wal:b")}, "/2"},
		"or all that is left of its node":   {"1", History{incomplete(onOtherNode), saved(9, "pg", "wal")}, "/2"},
		"or all that is left of its volume": {"1", History{incomplete(saved(2, "pg")), saved(9, "wal")}, "/2"},
		"the newest is incomplete too":      {"1", History{incomplete(saved(2, "pg")), saved(3, "pg", "wal"), incomplete(saved(9, "pg"))}, "2/"},
		"other volumes":                     {"1", History{saved(1, "logs"), saved(2, "logs"), saved(9, "pg")}, "/"},
	} {
		keep, err := backup.ParseKeep(c.keep)
		if err != nil {
			t.Fatal(err)
		}
		plan := c.history.PlanRetention(Keeping{Keep: map[string]backup.Keep{"pg": keep, "wal": keep}, LastRun: hour(9), Now: hour(9)})
		if got := fmt.Sprintf("%s/%s", hours(plan.Remove), hours(plan.Spared)); got != c.want {
			t.Errorf("%s: removed/spared %s, want %s", name, got, c.want)
		}
	}
}

func TestShrinkage(t *testing.T) {
	sized := func(size int64, p volume.Point) volume.Point {
		return with(p, func(p *volume.Point) { p.Members[0].Size = size })
	}
	for name, c := range map[string]struct {
		history History // the last is judged
		shrunk  bool
	}{
		"the first":                      {History{sized(1, saved(1, "pg"))}, false},
		"half":                           {History{saved(1, "pg"), sized(50<<20, saved(2, "pg"))}, false},
		"a tenth":                        {History{saved(1, "pg"), sized(10<<20, saved(2, "pg"))}, true},
		"and again, since the last good": {History{verified(saved(1, "pg")), sized(10<<20, saved(2, "pg")), sized(10<<20, saved(3, "pg"))}, true},
		"after a person has accepted it": {History{verified(saved(1, "pg")), verified(sized(10<<20, saved(2, "pg"))), sized(10<<20, saved(3, "pg"))}, false},
		"other data":                     {History{saved(1, "pg"), sized(10<<20, saved(2, "pg:b"))}, false},
		"a few temporary files":          {History{sized(1<<19, saved(1, "pg")), sized(4096, saved(2, "pg"))}, false},
		"and again, with none verified":  {History{saved(1, "pg"), sized(10<<20, saved(2, "pg")), sized(10<<20, saved(3, "pg"))}, true},
		"grown back":                     {History{saved(1, "pg"), sized(10<<20, saved(2, "pg")), saved(3, "pg")}, false},
		"slowly, since the last good":    {History{verified(saved(1, "pg")), sized(40<<20, saved(2, "pg")), sized(20<<20, saved(3, "pg"))}, true},
		"after the larger was removed":   {History{acceptedAt(2, verified(saved(1, "pg"))), sized(10<<20, saved(3, "pg"))}, false},
		"a small dump":                   {History{dumped(1, 5000), dumped(2, 400)}, true},
		"a dump, by its stored size":     {History{sized(-1, saved(1, "pg")), with(sized(-1, saved(2, "pg")), func(p *volume.Point) { p.Members[0].Stored = 900 })}, true},
	} {
		if got := c.history.Shrinkage(c.history[len(c.history)-1]); (got != "") != c.shrunk {
			t.Errorf("%s: %q, want shrunk=%v", name, got, c.shrunk)
		}
	}
}
