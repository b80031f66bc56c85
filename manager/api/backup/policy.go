package backup

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/schedule"
	"skein/manager/api/volume"
	"skein/runtime/errkind"
)

// Label of a service, followed by .VOLUME.KEY, says how one of its volumes is backed up.
const Label = "skein.backup"

// Defaults of a policy, and of the backups of a cluster's state.
const (
	DefaultSchedule        = "@daily"
	DefaultClusterSchedule = "@hourly"
	DefaultKeep            = "30d"
	defaultFreeze          = 2 * time.Second
	defaultCheckTimeout    = 5 * time.Minute

	// Off is a schedule without times.
	Off = "off"
)

// Policy is how one volume is backed up.
type Policy struct {
	Volume   string // may be a template by slot
	To       string // a target
	Schedule string
	Timezone string
	Keep     Keep
	Freeze   time.Duration
	Dump     []string // is run in place of a snapshot
	// Verify is a schedule, or empty. Check is run in the restored service, which has CheckTimeout to pass.
	Verify       string
	Check        []string
	CheckTimeout time.Duration
}

// Kind is that of the policy's backups.
func (p Policy) Kind() Kind {
	if p.Dump != nil {
		return Dump
	}
	return Volume
}

// DefaultPolicy has the defaults of all that a volume's labels may leave out.
func DefaultPolicy(volume string) Policy {
	keep, _ := ParseKeep(DefaultKeep)
	return Policy{Volume: volume, Schedule: DefaultSchedule, Keep: keep, Freeze: defaultFreeze, CheckTimeout: defaultCheckTimeout}
}

// Keep says which backups stay: those of an age, or a number of the newest.
type Keep struct {
	Age   time.Duration
	Count int
}

const day = 24 * time.Hour

// ParseKeep reads "30d", "36h" or "14".
func ParseKeep(text string) (k Keep, err error) {
	if days, ok := strings.CutSuffix(text, "d"); ok {
		var n uint64
		n, err = strconv.ParseUint(days, 10, 16)
		k.Age = time.Duration(n) * day
	} else if k.Count, err = strconv.Atoi(text); err != nil {
		k.Count = 0
		k.Age, err = time.ParseDuration(text)
	}
	if err != nil || k.Age <= 0 && k.Count <= 0 {
		return k, fmt.Errorf("%.100q: want an age such as 30d or 36h, or a number of backups", text)
	}
	return k, nil
}

func (k Keep) String() string {
	switch {
	case k.Count > 0:
		return strconv.Itoa(k.Count)
	case k.Age%day == 0:
		return fmt.Sprintf("%dd", k.Age/day)
	}
	return k.Age.String()
}

var targetNames = regexp.MustCompile(`^[a-zA-Z0-9][\w.-]{0,62}$`)

// CheckTargetName refuses what cannot name a target.
func CheckTargetName(name string) error {
	if !targetNames.MatchString(name) {
		return errkind.Invalid("invalid name of a target %.100q: want at most 63 letters, digits, dots, dashes and underscores", name)
	}
	return nil
}

// Policies reads the labels of a service, by volume.
func Policies(labels map[string]string) ([]Policy, error) {
	list, err := volume.Policies(labels, Label, DefaultPolicy, (*Policy).set)
	for _, p := range list {
		if err := p.check(); err != nil {
			return nil, fmt.Errorf("label %s.%.200s: %w", Label, p.Volume, err)
		}
	}
	return list, err
}

func (p *Policy) set(key, value string) (err error) {
	switch key {
	case "to":
		p.To, err = value, CheckTargetName(value)
	case "schedule":
		p.Schedule = value
	case "timezone":
		p.Timezone = value
	case "keep":
		p.Keep, err = ParseKeep(value)
	case "freeze":
		p.Freeze, err = positive(value)
	case "dump":
		p.Dump, err = command(value)
	case "verify":
		p.Verify = value
	case "check":
		p.Check, err = command(value)
	case "check-timeout":
		p.CheckTimeout, err = positive(value)
	default:
		err = fmt.Errorf("unknown key: want to, schedule, timezone, keep, freeze, dump, verify, check or check-timeout")
	}
	return err
}

func positive(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 {
		return 0, fmt.Errorf("%.100q: want a duration above zero, such as 2s", text)
	}
	return d, nil
}

// command reads a list in JSON, or a line for the shell.
func command(text string) (words []string, _ error) {
	if json.Unmarshal([]byte(text), &words) != nil && strings.TrimSpace(text) != "" {
		words = []string{"/bin/sh", "-c", text}
	}
	if len(words) == 0 {
		return nil, fmt.Errorf("the command is empty")
	}
	return words, nil
}

func (p *Policy) check() error {
	switch {
	case p.To == "":
		return fmt.Errorf(`it names no target: add "to" with one of skein backup target ls`)
	case p.Dump != nil && p.Check != nil:
		return fmt.Errorf(`a dump is not started, so "check" would never run: take one of the two out`)
	}
	for _, times := range []string{p.Schedule, p.Verify} {
		if _, err := schedule.Parse(times, p.Timezone); err != nil && times != Off && (times != "" || times == p.Schedule) {
			return err
		}
	}
	return nil
}

// CheckSpec refuses a policy for what is no local volume of the service.
func CheckSpec(spec *swarm.ServiceSpec) error {
	policies, _ := Policies(spec.Labels) // checked with the labels
	for _, p := range policies {
		if !volume.HasLocal(spec, p.Volume) {
			return errkind.Invalid("label %s.%.200s: the service mounts no local volume of that name: binds, volumes with a driver or a device, and "+
				"templates other than by {{.Task.Slot}} of a replicated service are not backed up", Label, p.Volume)
		}
	}
	return nil
}
