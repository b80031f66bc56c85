package legacy

import (
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/system"
)

const (
	manifestMinor  = 48 // the first API version whose containers have an ImageManifestDescriptor
	netfilterMinor = 50 // the first API version whose info has no BridgeNf fields
	healthMinor    = 52 // the first whose list of containers has Health
)

// Info returns a node's info as a client of that version reads it. Generated clients fail on a missing field; Docker sends false in both.
func Info(minor int, info system.Info) any {
	if minor >= netfilterMinor {
		return info
	}
	return struct {
		system.Info
		IPv4 bool `json:"BridgeNfIptables"`
		IPv6 bool `json:"BridgeNfIp6tables"`
	}{Info: info}
}

// Containers removes from the list what a client of that version does not know.
func Containers(minor int, list []container.Summary) []container.Summary {
	if minor < healthMinor {
		for i := range list {
			list[i].Health = nil
			if minor < manifestMinor {
				list[i].ImageManifestDescriptor = nil
			}
		}
	}
	return list
}
