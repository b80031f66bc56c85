package drive

import (
	"cmp"
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/servicestatus"
	"skein/manager/store"
)

// The tests of this file state single rules of a deploy. The other files run whole deploys against a simulated cluster.

func TestWhenADependentServiceMayStart(t *testing.T) {
	began := time.Now()
	for name, c := range map[string]struct {
		condition string
		db        ledger.Step
		status    *servicestatus.Status // nil: this pass has not observed db
		unchanged bool                  // the deploy does not change the dependent service
		want      bool
	}{
		"no dependency":                         {want: true},
		"a port is not yet given up":            {condition: ledger.WhenWritten},
		"a port is given up":                    {condition: ledger.WhenWritten, db: ledger.Step{Written: began}, want: true},
		"not yet observed":                      {condition: project.Healthy},
		"some are ready":                        {condition: project.Healthy, status: &servicestatus.Status{Wanted: 2, Ready: 1}},
		"all are ready":                         {condition: project.Healthy, status: &servicestatus.Status{Wanted: 2, Ready: 2}, want: true},
		"all are ready, but it has failed":      {condition: project.Healthy, db: ledger.Step{Progress: project.Progress{State: project.Failed}}, status: &servicestatus.Status{Wanted: 1, Ready: 1}},
		"a canary waits":                        {condition: project.Healthy, status: &servicestatus.Status{Wanted: 1, Ready: 1, Patient: true}},
		"the rest has no node":                  {condition: project.Healthy, status: &servicestatus.Status{Wanted: 2, Ready: 1, Excused: 1}, want: true},
		"none has a node":                       {condition: project.Healthy, status: &servicestatus.Status{Wanted: 1, Excused: 1, Done: true}},
		"none has a node, dependent unchanged":  {condition: project.Healthy, status: &servicestatus.Status{Wanted: 1, Excused: 1, Done: true}, unchanged: true, want: true},
		"a task runs, and has to be healthy":    {condition: project.Healthy, status: &servicestatus.Status{Wanted: 1, Assigned: []string{"runs"}}},
		"a task runs, and only has to start":    {condition: project.Started, status: &servicestatus.Status{Wanted: 1, Assigned: []string{"runs"}}, want: true},
		"a task still pulls its image":          {condition: project.Started, status: &servicestatus.Status{Wanted: 1, Assigned: []string{"pulls"}}},
		"a job is running":                      {condition: project.Completed, status: &servicestatus.Status{Wanted: 1, Patient: true}},
		"a job has completed":                   {condition: project.Completed, status: &servicestatus.Status{Wanted: 1, Completed: 1}, want: true},
		"a job has no node":                     {condition: project.Completed, status: &servicestatus.Status{Wanted: 1, Excused: 1, Done: true}},
		"a job has no node, dependent the same": {condition: project.Completed, status: &servicestatus.Status{Wanted: 1, Excused: 1, Done: true}, unchanged: true, want: true},
	} {
		db := c.db
		db.Name = "db"
		db.Phase = ledger.PhaseMain
		web := &ledger.Step{Phase: ledger.PhaseMain, After: map[string]string{"db": c.condition}}
		if !c.unchanged {
			web.Action = project.Update
		}
		inEmptyPass(t, func(p *pass) {
			p.started = map[string]bool{"runs": true}
			if c.status != nil {
				p.status["db"] = *c.status
			}
			if got := p.mayStartAfter(web, &db); got != c.want {
				t.Errorf("%s: may start: %v, want %v", name, got, c.want)
			}
		})
	}
}

func TestWhenADeployIsOverdue(t *testing.T) {
	const long = MaxStall + time.Second
	for name, c := range map[string]struct {
		state           project.State // of the deploy and its only step; Running if empty
		options         project.Options
		age, stalled    time.Duration // since the start, and since the last progress
		patient         bool
		unchanged       bool
		late, rollsBack bool
	}{
		"slow, but making progress":        {age: 2 * long, stalled: time.Minute},
		"stalled":                          {age: long, stalled: long, late: true, rollsBack: true},
		"an unchanged service has stalled": {age: long, stalled: long, unchanged: true, late: true},
		"stack deploy has stalled":         {options: project.Options{Supersede: true}, age: long, stalled: long, late: true},
		"a job may take any time":          {age: long, stalled: long, patient: true},
		"a timeout ends a job":             {options: project.Options{Timeout: time.Minute}, age: long, patient: true, late: true, rollsBack: true},
		"a timeout allows a longer stall":  {options: project.Options{Timeout: 2 * long}, age: long, stalled: long},
		"a timeout spares the rollback":    {state: project.RollingBack, options: project.Options{Timeout: time.Minute}, age: long},
	} {
		inEmptyPass(t, func(p *pass) {
			p.State = cmp.Or(c.state, project.Running)
			p.Options = c.options
			p.Started = p.now.Add(-c.age)
			p.Progress = p.now.Add(-c.stalled)
			web := p.Include("web")
			web.State = p.State
			web.Patient = c.patient
			if !c.unchanged {
				web.Action = project.Update
			}
			f := p.overdue()
			if late := f != nil; late != c.late || f.rollsBack() != c.rollsBack {
				t.Errorf("%s: late: %v, rolls back: %v; want %v and %v", name, late, f.rollsBack(), c.late, c.rollsBack)
			}
		})
	}
}

// inEmptyPass calls test with a pass over a deploy without steps, in a cluster without services.
func inEmptyPass(t *testing.T, test func(*pass)) {
	t.Helper()
	err := store.New(nil).View(func(tx store.ReadTx) {
		test(&pass{Record: &ledger.Record{}, tx: &ledger.Collector{ReadTx: tx}, now: time.Now(), status: map[string]servicestatus.Status{}})
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestWhenADeployIsStuck(t *testing.T) {
	for name, c := range map[string]struct {
		idle          time.Duration
		state         project.State
		patient, want bool
	}{
		"just begun":         {idle: time.Minute, state: project.Running},
		"no progress":        {idle: stuckAfter, state: project.Running, want: true},
		"waits for its turn": {idle: stuckAfter, state: project.Waiting, want: true},
		"a job or a canary":  {idle: time.Hour, state: project.Running, patient: true},
		"nothing left to do": {idle: time.Hour, state: project.Succeeded},
	} {
		inEmptyPass(t, func(p *pass) {
			p.State = project.Running
			p.Progress = p.now.Add(-c.idle)
			p.Steps = []*ledger.Step{{Progress: project.Progress{Name: "web", State: c.state}, Patient: c.patient}}
			if got := p.whyStuck(); (got != "") != c.want {
				t.Errorf("%s: %q", name, got)
			}
		})
	}
}
