package volumes

import (
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/knowndb"
	"skein/manager/api/volume"
)

// This file says which files remember a database's users.

// ProductOf returns what a spec runs, by the name of its image or else by the server that nodes have seen in it.
func (c *Catalog) ProductOf(spec *swarm.ServiceSpec) knowndb.Image {
	if known, found := knowndb.OfImage(containerOf(spec).Image); found {
		return known
	}
	known, _ := knowndb.OfProgram(c.programOf(spec).Name)
	return known
}

// DatabaseFiles returns the written data in which the server of a spec keeps its files. A client, such as a service that dumps, has none.
func (c *Catalog) DatabaseFiles(spec *swarm.ServiceSpec) (_ Written, found bool) {
	server, isServer := c.serverIn(spec)
	hasKnownDirectory := c.ProductOf(spec).Directory != ""
	if hasKnownDirectory && !isServer {
		return Written{}, false
	}

	_, directoryByName := volume.DatabaseDirectory(containerOf(spec))
	for _, w := range c.WrittenBy(spec) {
		switch {
		case directoryByName != "":
			found = w.isDatabase
		case isServer && server.Storage.Kind != volume.StorageNone:
			found = w.storage.Name == server.Storage.Name && w.storage.Path == server.Storage.Path
		default: // RabbitMQ has no directory in the table, and an image's VOLUME is no mount of the spec.
			found = true
		}
		if found {
			return w, true
		}
	}
	return Written{}, false
}
