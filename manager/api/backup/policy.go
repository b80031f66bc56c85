package backup

import (
	"fmt"
	"strconv"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/setting"
	"skein/manager/api/volume"
	"skein/runtime/errkind"
)

// Label of a service, followed by .VOLUME.KEY, says how one of its volumes is backed up.
const Label = "skein.backup"

// DefaultKeep also holds for the backups of a cluster's state.
var DefaultKeep = setting.BackupKeep.Default

const (
	// DefaultClusterSchedule is that of the backups of a cluster's state.
	DefaultClusterSchedule = "@hourly"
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
	Load     []string // reads what Dump has printed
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
func DefaultPolicy(volume string) Policy { return policyOf(nil, volume) }

func policyOf(labels map[string]string, volume string) Policy {
	return Policy{
		Volume:       volume,
		To:           setting.BackupTo.GetFor(labels, volume),
		Schedule:     setting.BackupSchedule.GetFor(labels, volume),
		Timezone:     setting.BackupZone.GetFor(labels, volume),
		Keep:         Keep(setting.BackupKeep.GetFor(labels, volume)),
		Freeze:       setting.BackupFreeze.GetFor(labels, volume),
		Dump:         setting.BackupDump.GetFor(labels, volume),
		Load:         setting.BackupLoad.GetFor(labels, volume),
		Verify:       setting.BackupVerify.GetFor(labels, volume),
		Check:        setting.BackupCheck.GetFor(labels, volume),
		CheckTimeout: setting.BackupCheckTimeout.GetFor(labels, volume),
	}
}

// Keep says which backups stay: those of an age, or a number of the newest.
type Keep setting.Retention

const day = 24 * time.Hour

// ParseKeep reads "30d", "36h" or "14".
func ParseKeep(text string) (Keep, error) {
	keep, err := setting.BackupKeep.Parse(text)
	if err != nil {
		return Keep{}, fmt.Errorf("%.100q: %w", text, err)
	}
	return Keep(keep), nil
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

// CheckTargetName refuses what cannot name a target.
func CheckTargetName(name string) error {
	if _, err := setting.BackupTo.Parse(name); err != nil {
		return errkind.Invalid("invalid name of a target %.100q: %v", name, err)
	}
	return nil
}

// Policies reads the labels of a service, by volume. Settings.Inheriting and Settings.PolicyIn complete those that have "dump".
func Policies(labels map[string]string) (list []Policy, _ error) {
	names, err := volume.WithPolicy(labels, Label)
	for _, name := range names {
		p := policyOf(labels, name)
		if err := p.check(labels); err != nil {
			return nil, err
		}
		list = append(list, p)
	}
	return list, err
}

func (p Policy) check(labels map[string]string) (err error) {
	dump := labels[setting.BackupDump.Label(p.Volume)]
	mayInheritTarget := p.Dump != nil && labels[api.StackLabel] != ""

	switch {
	case setting.IsOff(dump):
		return setting.Errorf(Label+"."+p.Volume, `"dump" takes true or a command: to get snapshots, take it out`)
	case p.To == "" && !mayInheritTarget:
		return setting.Errorf(Label+"."+p.Volume, `it names no target: add "to" with one of skein backup target ls`)
	case p.Load != nil && p.Dump == nil:
		return setting.Errorf(Label+"."+p.Volume, `"load" reads a dump, and none is made: add "dump", or take "load" out`)
	case p.Dump != nil && p.Load == nil && p.Check != nil && !setting.IsOn(dump):
		return setting.Errorf(Label+"."+p.Volume, `a dump is not started without "load", so "check" would never run: add "load", or take "check" out`)
	}
	if p.Schedule != Off {
		_, err = setting.Times(labels, p.Volume, setting.BackupSchedule, setting.BackupZone)
	}
	if err == nil && p.Verify != Off && p.Verify != "" {
		_, err = setting.Times(labels, p.Volume, setting.BackupVerify, setting.BackupZone)
	}
	return err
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
