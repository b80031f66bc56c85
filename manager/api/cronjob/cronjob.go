// Package cronjob has the labels that make a job run on a schedule, and what the API says about its runs.
package cronjob

import (
	"cmp"
	"errors"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/schedule"
	"skein/manager/api/setting"
)

// Label begins the labels of a cron job; LabelSchedule is the one that each has.
const (
	Label         = "skein.cron"
	LabelSchedule = Label + ".schedule"
)

// What a run does when the one before it has not ended.
const (
	OverlapSkip    = "skip"
	OverlapQueue   = "queue"
	OverlapReplace = "replace"
	OverlapAllow   = "allow"
)

// States of a run.
const (
	Waiting   = "waiting"
	Running   = "running"
	Succeeded = "succeeded"
	Failed    = "failed"
	Skipped   = "skipped"
)

// Settings are what the labels say.
type Settings struct {
	Schedule      string
	Zone          string
	Overlap       string
	Deadline      time.Duration // of a run with all its retries; 0: none
	StartDeadline time.Duration // how late a run may start; 0: any time
	Retries       int
	RetryDelay    time.Duration
	History       int

	Times schedule.Schedule `json:"-"`
}

// Run is one execution of a job. It is stored as JSON.
type Run struct {
	Number   uint64
	State    string
	Due      time.Time
	Started  time.Time `json:",omitzero"`
	Ended    time.Time `json:",omitzero"`
	Author   string    `json:",omitempty"` // of a run that a person started
	Tasks    []string  `json:",omitempty"` // one for each attempt
	ExitCode int
	Reason   string `json:",omitempty"`
}

// Done reports whether the run has ended.
func (r Run) Done() bool { return r.State != Waiting && r.State != Running }

// Job is a cron job with its runs, the oldest first. In a list it has only the last.
type Job struct {
	Name, ServiceID, Stack string
	Settings
	Frozen bool
	Next   time.Time `json:",omitzero"`
	Runs   []Run
}

// Is reports whether a service is a cron job.
func Is(spec *swarm.ServiceSpec) bool { return spec.Labels[LabelSchedule] != "" }

// CheckMode refuses a schedule on a service that is not a job of one task.
func CheckMode(spec *swarm.ServiceSpec) error {
	one := func(n *uint64) bool { return n == nil || *n == 1 }
	if j := spec.Mode.ReplicatedJob; Is(spec) && (j == nil || !one(j.MaxConcurrent) || !one(j.TotalCompletions)) {
		return errors.New("a schedule runs one task: use the mode replicated-job, with one replica")
	}
	return nil
}

// Of returns the settings of a cron job. Its restart policy gives the delay of retries, and their number unless a label does.
func Of(spec *swarm.ServiceSpec) (Settings, error) {
	s, err := Parse(spec.Labels)
	p := cmp.Or(spec.TaskTemplate.RestartPolicy, &swarm.RestartPolicy{})
	if p.Delay != nil {
		s.RetryDelay = *p.Delay
	}
	if p.MaxAttempts != nil && p.Condition != swarm.RestartPolicyConditionNone && setting.CronRetries.Lookup(spec.Labels) == nil {
		s.Retries = int(min(*p.MaxAttempts, setting.MaxCronRetries))
	}
	return s, err
}

// Parse reads the labels of a cron job.
func Parse(labels map[string]string) (s Settings, err error) {
	s = Settings{
		Schedule:      setting.CronSchedule.Get(labels),
		Zone:          setting.CronZone.Get(labels),
		Overlap:       setting.CronOverlap.Get(labels),
		Deadline:      setting.CronDeadline.Get(labels),
		StartDeadline: setting.CronStartDeadline.Get(labels),
		Retries:       setting.CronRetries.Get(labels),
		RetryDelay:    5 * time.Second,
		History:       setting.CronHistory.Get(labels),
	}
	if err := setting.CheckGroup(setting.Service, labels, Label); err != nil {
		return s, err
	}
	s.Times, err = setting.Times(labels, "", setting.CronSchedule, setting.CronZone)
	return s, err
}
