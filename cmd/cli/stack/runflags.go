package stack

import (
	"cmp"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"skein/manager/api/runflags"
	"skein/runtime/shellquote"
)

const otherNode = "the other service's tasks may run on other nodes"

// flag adds an option of docker run for a key, unless the value is the zero of its type.
func (c *converter) flag(key, name string, value any) {
	if reflect.ValueOf(value).IsZero() {
		return
	}
	word := "--" + name
	if text := fmt.Sprint(value); strings.ContainsAny(text, " \t\r\n\"'\\#") {
		word += "=" + shellquote.Always(text)
	} else if value != true {
		word += "=" + text
	}
	if err := runflags.Check(word); err != nil {
		c.refuse(err.Error(), strings.Split(key, ".")...)
		return
	}
	c.flags = append(c.flags, word)
}

// addRunFlags carries the keys that a spec has no field for. Another order or spelling would replace the tasks of deployed stacks.
func (c *converter) addRunFlags() {
	c.flag("privileged", "privileged", c.Privileged)
	c.flag("cgroup", "cgroupns", c.Cgroup)
	c.flag("cgroup_parent", "cgroup-parent", c.CgroupParent)
	c.flag("cpu_period", "cpu-period", c.CPUPeriod)
	c.flag("cpu_quota", "cpu-quota", c.CPUQuota)
	c.flag("cpu_rt_period", "cpu-rt-period", c.CPURTPeriod)
	c.flag("cpu_rt_runtime", "cpu-rt-runtime", c.CPURTRuntime)
	c.flag("cpu_shares", "cpu-shares", c.CPUShares)
	c.flag("cpuset", "cpuset-cpus", c.CPUSet)
	c.flag("domainname", "domainname", c.DomainName)
	c.flag("oom_kill_disable", "oom-kill-disable", c.OomKillDisable)
	c.flag("runtime", "runtime", c.Runtime)
	c.flag("shm_size", "shm-size", int64(c.ShmSize))
	c.flag("userns_mode", "userns", c.UserNSMode)
	for key, mode := range sorted(map[string]string{"ipc": c.Ipc, "pid": c.Pid, "uts": c.Uts}) {
		if strings.HasPrefix(mode, types.ServicePrefix) {
			c.ignore(otherNode, key)
		} else {
			c.flag(key, key, mode)
		}
	}
	for _, from := range c.VolumesFrom {
		if name, ok := strings.CutPrefix(from, types.ContainerPrefix); ok {
			c.flag("volumes_from", "volumes-from", name)
		} else {
			c.ignore(otherNode+"; name the volumes in both", "volumes_from")
			c.stack.dropKey(c.Name, "volumes_from", "would not see the files of the other service", "Mount the same named volumes in both")
		}
	}
	for _, port := range c.Expose {
		c.flag("expose", "expose", port)
	}
	for name, value := range sorted(c.Annotations) {
		c.flag("annotations", "annotation", name+"="+value)
	}
	for name, value := range sorted(c.StorageOpt) {
		c.flag("storage_opt", "storage-opt", name+"="+value)
	}
	c.addDevices()
	c.addBlkio(orZero(c.BlkioConfig))
}

func (c *converter) addDevices() {
	for _, d := range c.Devices {
		if path.IsAbs(d.Source) { // else a CDI name
			d.Source += ":" + cmp.Or(d.Target, d.Source) + ":" + cmp.Or(d.Permissions, "rwm")
		}
		c.flag("devices", "device", d.Source)
	}
	for _, rule := range c.DeviceCgroupRules {
		c.flag("device_cgroup_rules", "device-cgroup-rule", rule)
	}
	for _, r := range c.Gpus {
		c.addDeviceRequest("gpus", r)
	}
	for _, r := range orZero(c.Deploy.Resources.Reservations).Devices {
		c.addDeviceRequest("deploy.resources.reservations.devices", r)
	}
}

func (c *converter) addDeviceRequest(key string, r types.DeviceRequest) {
	if r.Driver == "cdi" && len(r.IDs) > 0 {
		for _, id := range r.IDs {
			c.flag(key, "device", id)
		}
		return
	}
	value := "all"
	if len(r.IDs) > 0 {
		value = `"device=` + strings.Join(r.IDs, ",") + `"`
	} else if r.Count > 0 {
		value = fmt.Sprint(r.Count)
	}
	if r.Driver != "" {
		value += ",driver=" + r.Driver
	}
	if more := slices.DeleteFunc(slices.Clone(r.Capabilities), func(name string) bool { return name == "gpu" }); len(more) > 0 {
		value += `,"capabilities=` + strings.Join(more, ",") + `"`
	}
	c.flag(key, "gpus", value)
}

func (c *converter) addBlkio(b types.BlkioConfig) {
	c.flag("blkio_config", "blkio-weight", b.Weight)
	for _, d := range b.WeightDevice {
		c.flag("blkio_config", "blkio-weight-device", fmt.Sprintf("%s:%d", d.Path, d.Weight))
	}
	for name, devices := range sorted(map[string][]types.ThrottleDevice{
		"device-read-bps": b.DeviceReadBps, "device-read-iops": b.DeviceReadIOps, "device-write-bps": b.DeviceWriteBps, "device-write-iops": b.DeviceWriteIOps,
	}) {
		for _, d := range devices {
			c.flag("blkio_config", name, fmt.Sprintf("%s:%d", d.Path, d.Rate))
		}
	}
}
