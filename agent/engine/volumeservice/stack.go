package volumeservice

import (
	"cmp"
	"maps"
	"os"
	"slices"

	"github.com/moby/moby/api/types/mount"

	"skein/agent/engine/record"
	"skein/agent/volumes"
	"skein/manager/api"
	"skein/manager/api/stackvolume"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

// CheckStack refuses a user's way into a container unless its volumes meet the condition.
func (vs *Service) CheckStack(ref string, cond stackvolume.Condition) error {
	c, err := vs.cfg.Containers.Find(ref)
	if err != nil {
		return err
	}
	for _, m := range c.Record().HostConfig.Mounts {
		if !slices.Contains(cond.Targets, m.Target) {
			continue
		}
		v, err := vs.cfg.Store.Get(m.Source)
		if err != nil {
			return err
		}
		var asked mount.Driver
		if o := m.VolumeOptions; o != nil && o.DriverConfig != nil {
			asked = *o.DriverConfig
		}
		if err := checkOwner(v, cond.Stack, asked); err != nil {
			return err
		}
	}
	return nil
}

// admit checks a mount against the volume that it would get, and returns the volume to create if there is none. vs.use is held.
func (vs *Service) admit(m record.Volume, want volumes.Volume) (volumes.Volume, error) {
	have, missing := vs.cfg.Store.Get(want.Name)
	stack := m.Labels[stackvolume.Label]
	if stack == "" {
		// A user of shop can create shop_eu_data before there is a stack shop_eu, and would then share its data.
		if maker, claimed := have.Labels[stackvolume.Label], m.Labels[api.StackLabel]; maker != "" && claimed != "" && maker != claimed {
			return want, errkind.Denied("volume %s of stack %s was made by a user of stack %s: remove it, or declare it external to share it", want.Name, claimed, maker)
		}
		return want, nil
	}
	want.Labels = maps.Clone(want.Labels)
	want.Labels[api.StackLabel] = stack
	if missing != nil {
		have = want
		if _, err := os.Lstat(vs.cfg.Store.Path(want.Name)); err == nil { // copied here by hand: the store would take it over
			have.Labels = nil
		}
	}
	return want, checkOwner(have, stack, mount.Driver{Name: m.Driver, Options: m.Options})
}

// checkOwner allows a volume of the stack that gives no more than the mount asks for: managers checked the user's grants against that.
func checkOwner(v volumes.Volume, stack string, asked mount.Driver) error {
	var why string
	switch {
	case v.Labels[api.StackLabel] != stack:
		why = "it lacks the label " + api.StackLabel + "=" + stack
	case v.DriverName() != cmp.Or(asked.Name, volumes.Local):
		why = "it has the driver " + v.DriverName() + ", which the mount does not name"
	case v.Driver == "" && stackvolume.ReachesHost(v.Options) && !stackvolume.ReachesHost(asked.Options):
		why = "it has driver options, which the mount does not name"
	default:
		return nil
	}
	return errkind.Denied("users of stack %s may not use volume %s: %s: an admin allows it with: skein user update USER --grant-add %s", stack, v.Name, why, shellquote.Word("volume:"+v.Name))
}
