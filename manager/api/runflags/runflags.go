// Package runflags gives services the options of docker run that a service's spec has no field for. They stand in one container label, as on
// the command line. Managers check it, and the task's node applies it. Who may set the label is root on every node.
package runflags

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/google/shlex"
	"github.com/moby/moby/api/types/container"
	"github.com/spf13/pflag"
)

// Label is the label of a service's ContainerSpec that holds the options. On an image or a standalone container it means nothing.
const Label = "skein.run"

// Check refuses what Apply would.
func Check(text string) error { return Apply(text, &container.Config{}, &container.HostConfig{}) }

// Apply adds the options in text to a container's configuration. Whether the node can give them is the node's to say.
func Apply(text string, cfg *container.Config, hc *container.HostConfig) error {
	words, err := shlex.Split(text)
	if err != nil || len(words) == 0 {
		return err
	}
	f := flags(cfg, hc)
	if err := f.Parse(words); err != nil {
		if _, unknown := errors.AsType[*pflag.NotExistError](err); !unknown {
			return err
		}
		var names []string
		f.VisitAll(func(f *pflag.Flag) { names = append(names, "--"+f.Name) })
		return fmt.Errorf("%.100s: use the service's own option, or one of %s", err.Error(), strings.Join(names, " "))
	}
	if f.NArg() > 0 {
		return fmt.Errorf("%.100q is not an option: want options of docker run, such as --shm-size 1g", f.Arg(0))
	}
	return nil
}

func flags(cfg *container.Config, hc *container.HostConfig) *pflag.FlagSet {
	f := pflag.NewFlagSet(Label, pflag.ContinueOnError)
	f.SetOutput(io.Discard)
	for name, to := range map[string]*string{
		"cgroup-parent": &hc.CgroupParent, "cpuset-cpus": &hc.CpusetCpus, "cpuset-mems": &hc.CpusetMems, "domainname": &cfg.Domainname, "runtime": &hc.Runtime,
		"volume-driver": &hc.VolumeDriver,
	} {
		f.StringVar(to, name, *to, "")
	}
	for name, to := range map[string]*int64{
		"cpu-period": &hc.CPUPeriod, "cpu-quota": &hc.CPUQuota, "cpu-rt-period": &hc.CPURealtimePeriod, "cpu-rt-runtime": &hc.CPURealtimeRuntime, "cpu-shares": &hc.CPUShares,
	} {
		f.Int64Var(to, name, *to, "")
	}
	for name, set := range map[string]func(string) error{
		"cgroupns": mode(&hc.CgroupnsMode), "ipc": mode(&hc.IpcMode), "pid": mode(&hc.PidMode), "userns": mode(&hc.UsernsMode), "uts": mode(&hc.UTSMode),
		"device-cgroup-rule": list(&hc.DeviceCgroupRules), "volumes-from": list(&hc.VolumesFrom), "security-opt": securityOpt(hc),
		"annotation": pairs(&hc.Annotations, "="), "storage-opt": pairs(&hc.StorageOpt, "="), "tmpfs": pairs(&hc.Tmpfs, ":"),
		"shm-size": size(&hc.ShmSize), "memory-swap": size(&hc.MemorySwap), "memory-swappiness": swappiness(hc),
		"device-read-bps": throttle(&hc.BlkioDeviceReadBps), "device-write-bps": throttle(&hc.BlkioDeviceWriteBps),
		"device-read-iops": throttle(&hc.BlkioDeviceReadIOps), "device-write-iops": throttle(&hc.BlkioDeviceWriteIOps),
		"blkio-weight-device": weight(hc), "device": device(hc), "gpus": gpus(hc), "expose": expose(cfg),
	} {
		f.Func(name, "", set)
	}
	f.Uint16Var(&hc.BlkioWeight, "blkio-weight", hc.BlkioWeight, "")
	f.BoolVar(&hc.Privileged, "privileged", hc.Privileged, "")
	f.BoolFunc("oom-kill-disable", "", func(v string) error {
		on, err := strconv.ParseBool(v)
		hc.OomKillDisable = &on
		return err
	})
	return f
}
