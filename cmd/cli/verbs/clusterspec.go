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

// optionsOf returns all options of a cluster in one map: the labels of its spec, and the fields that count as options.
func optionsOf(spec swarm.Spec) map[string]string {
	options := map[string]string{
		heartbeatTick: fmt.Sprint(spec.Raft.HeartbeatTick),
		electionTick:  fmt.Sprint(spec.Raft.ElectionTick),
		keptEntries:   fmt.Sprint(spec.Raft.LogEntriesForSlowFollowers),
	}
	maps.Copy(options, spec.Labels)

	if driver := spec.TaskDefaults.LogDriver; driver != nil {
		options[logDriver] = driver.Name
		for key, value := range driver.Options {
			options[logOpt+key] = value
		}
	}
	return options
}

// setOptions is the reverse of optionsOf. It moves the fields out of options, and keeps that map as the spec's labels.
// After an error the spec must not be used.
func setOptions(spec *swarm.Spec, options map[string]string) error {
	current := optionsOf(*spec)
	heartbeat, heartbeatErr := takeRaftNumber(options, current, heartbeatTick)
	election, electionErr := takeRaftNumber(options, current, electionTick)
	entries, entriesErr := takeRaftNumber(options, current, keptEntries)

	spec.Raft.HeartbeatTick = heartbeat
	spec.Raft.ElectionTick = election
	spec.Raft.LogEntriesForSlowFollowers = uint64(entries)
	spec.TaskDefaults.LogDriver = takeLogDriver(options)
	spec.Labels = options
	return errors.Join(heartbeatErr, electionErr, entriesErr)
}

// takeRaftNumber removes one of Raft's settings from options, and returns its value.
func takeRaftNumber(options, current map[string]string, name string) (int, error) {
	text := options[name]
	delete(options, name)

	// The API would silently ignore a change to 0. But a 0 that the spec already has must not block changes of other options.
	number, err := strconv.Atoi(text)
	isChangedBelowOne := number < 1 && text != current[name]
	if err != nil || isChangedBelowOne {
		return number, fmt.Errorf("option %s=%q: set it to a number above 0", name, text)
	}
	return number, nil
}

// takeLogDriver removes the log driver and its settings from options. It returns nil if there are none.
func takeLogDriver(options map[string]string) *swarm.Driver {
	driver := &swarm.Driver{Name: options[logDriver], Options: map[string]string{}}
	delete(options, logDriver)

	for name, value := range options {
		if key, ok := strings.CutPrefix(name, logOpt); ok {
			driver.Options[key] = value
			delete(options, name)
		}
	}

	if driver.Name == "" && len(driver.Options) == 0 {
		return nil
	}
	return driver
}
