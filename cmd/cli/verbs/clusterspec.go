package verbs

import (
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/setting"
)

// Options that are fields of the cluster's spec, for which `swarm update` has no flag. All others are its labels.
const (
	logDriver     = optionPrefix + "log-driver"
	logOpt        = optionPrefix + "log-opt."
	heartbeatTick = optionPrefix + "raft.heartbeat-tick"
	electionTick  = optionPrefix + "raft.election-tick"
	keptEntries   = optionPrefix + "raft.entries-for-slow-followers"
)

// clusterOptionNames lists the names that the shell offers, also without a daemon.
func clusterOptionNames() (names []string) {
	for _, s := range setting.All(setting.Cluster) {
		names = append(names, s.Name)
	}
	return append(names, logDriver, logOpt, heartbeatTick, electionTick, keptEntries)
}

// optionsOf returns the labels of a spec, with its fields among them.
func optionsOf(spec swarm.Spec) map[string]string {
	options := map[string]string{
		heartbeatTick: fmt.Sprint(spec.Raft.HeartbeatTick), electionTick: fmt.Sprint(spec.Raft.ElectionTick), keptEntries: fmt.Sprint(spec.Raft.LogEntriesForSlowFollowers),
	}
	maps.Copy(options, spec.Labels)
	if d := spec.TaskDefaults.LogDriver; d != nil {
		options[logDriver] = d.Name
		for key, value := range d.Options {
			options[logOpt+key] = value
		}
	}
	return options
}

// setOptions is the reverse of optionsOf. It takes the map over.
func setOptions(spec *swarm.Spec, options map[string]string) (err error) {
	number := func(name string) int {
		n, bad := strconv.Atoi(options[name])
		if bad != nil || n < 1 && options[name] != optionsOf(*spec)[name] {
			err = errors.Join(err, fmt.Errorf("option %s=%q: set it to a number above 0", name, options[name]))
		}
		delete(options, name)
		return n
	}
	spec.Raft.HeartbeatTick, spec.Raft.ElectionTick, spec.Raft.LogEntriesForSlowFollowers = number(heartbeatTick), number(electionTick), uint64(number(keptEntries))
	driver := &swarm.Driver{Name: options[logDriver], Options: map[string]string{}}
	delete(options, logDriver)
	for name, value := range options {
		if key, ok := strings.CutPrefix(name, logOpt); ok {
			driver.Options[key] = value
			delete(options, name)
		}
	}
	if driver.Name == "" && len(driver.Options) == 0 {
		driver = nil
	}
	spec.TaskDefaults.LogDriver, spec.Labels = driver, options
	return err
}
