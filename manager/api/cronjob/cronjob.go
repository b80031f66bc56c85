// Package cronjob has the labels that make a job run on a schedule, and what the API says about its runs.
package cronjob

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/schedule"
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

const (
	maxRetries = 10
	maxHistory = 100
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
	if p.MaxAttempts != nil && p.Condition != swarm.RestartPolicyConditionNone && spec.Labels[Label+".retries"] == "" {
		s.Retries = int(min(*p.MaxAttempts, maxRetries))
	}
	return s, err
}

// Parse reads the labels of a cron job.
func Parse(labels map[string]string) (s Settings, err error) {
	s = Settings{Zone: "UTC", Overlap: OverlapSkip, RetryDelay: 5 * time.Second, History: 10}
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		if name, ok := strings.CutPrefix(key, Label); ok {
			if err := s.set(name, labels[key]); err != nil {
				return s, fmt.Errorf("label %.100s=%.100q: %w", key, labels[key], err)
			}
		}
	}
	if s.Times, err = schedule.Parse(s.Schedule, s.Zone); err != nil {
		return s, fmt.Errorf("label %s: %w", LabelSchedule, err)
	}
	return s, nil
}

func (s *Settings) set(name, value string) (err error) {
	switch name {
	case ".schedule":
		s.Schedule = value
	case ".zone":
		s.Zone = value
	case ".overlap":
		if s.Overlap = value; !slices.Contains([]string{OverlapSkip, OverlapQueue, OverlapReplace, OverlapAllow}, value) {
			err = errors.New("want skip, queue, replace or allow")
		}
	case ".deadline":
		s.Deadline, err = duration(value)
	case ".start-deadline":
		s.StartDeadline, err = duration(value)
	case ".retries":
		s.Retries, err = number(value, 0, maxRetries)
	case ".history":
		s.History, err = number(value, 1, maxHistory)
	default:
		err = errors.New("unknown: " + Label + " has schedule, zone, overlap, deadline, start-deadline, retries and history")
	}
	return err
}

func duration(value string) (time.Duration, error) {
	d, err := time.ParseDuration(value)
	if err != nil || d < time.Second || d > 365*24*time.Hour {
		return 0, errors.New("want a duration from a second to a year, such as 30m")
	}
	return d, nil
}

func number(value string, least, most int) (int, error) {
	n, err := strconv.Atoi(value)
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("want a whole number from %d to %d", least, most)
	}
	return n, nil
}
