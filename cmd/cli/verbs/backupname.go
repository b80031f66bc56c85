package verbs

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"skein/manager/api/backup"
)

// clusterOf returns the cluster of a backup with this name, and whether it is one of a cluster's state.
func clusterOf(name string) (cluster string, ok bool) {
	n, ok := backup.ParseName(name)
	return n.Cluster, ok && n.Kind == backup.Cluster
}

// surplus returns a cluster's backups but the newest, and with them those that name no cluster.
func surplus(names []string, cluster string, keep int) []string {
	var own []string
	for _, name := range names {
		if c, ok := clusterOf(name); ok && (c == cluster || c == "") {
			own = append(own, name)
		}
	}
	slices.Sort(own)
	return own[:max(0, len(own)-keep)]
}

// newest finds the newest backup, if all are of one cluster.
func newest(names []string) (string, error) {
	found := ""
	last := map[string]string{}
	for _, name := range names {
		cluster, ok := clusterOf(name)
		if !ok {
			continue
		}
		found = max(found, name)
		if cluster != "" {
			last[cluster] = max(last[cluster], name)
		}
	}
	switch {
	case found == "":
		return "", errors.New("there is no backup of a cluster here that has the name \"skein swarm backup\" gives: name the file")
	case len(last) > 1:
		return "", fmt.Errorf("there are backups of %d clusters: name the file, such as %s", len(last), strings.Join(slices.Sorted(maps.Values(last)), " or "))
	}
	return found, nil
}
