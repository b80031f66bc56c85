package volumes

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/knowndb"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
)

// serverPrograms has the database servers that nodes have seen in images with other names, such as one that is built from postgres.
// Its names come from programKey, so a record also covers other services that run the same.
const serverPrograms store.Collection[volume.Program] = "volume-programs"

// programKey identifies the image and the command of a spec, whatever digest its tag has.
func programKey(spec *swarm.ServiceSpec) string {
	container := containerOf(spec)
	image, _, _ := strings.Cut(container.Image, "@")
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", image, container.Command, container.Args))
	return fmt.Sprintf("%x", sum[:16])
}

// programOf returns what nodes have seen a spec run. Until one has seen a service's new tag, that is what its other tags run.
func (c *Catalog) programOf(spec *swarm.ServiceSpec) volume.Program {
	if spec == nil {
		return volume.Program{}
	}
	svc := c.tx.ServiceByName(spec.Name)
	if seen := c.loadProgram(programKey(spec)); seen.Name != "" || svc == nil {
		return seen
	}

	for _, revision := range slices.Sorted(maps.Keys(svc.Revs)) {
		other := svc.Revs[revision]
		if !differOnlyInTag(containerOf(spec), containerOf(other)) {
			continue
		}
		if seen := c.loadProgram(programKey(other)); seen.Name != "" {
			return seen
		}
	}
	return volume.Program{}
}

func differOnlyInTag(a, b *swarm.ContainerSpec) bool {
	sameCommand := slices.Equal(a.Command, b.Command) && slices.Equal(a.Args, b.Args)
	return a.Image != b.Image && knowndb.Repository(a.Image) == knowndb.Repository(b.Image) && sameCommand
}

func (c *Catalog) loadProgram(key string) volume.Program {
	if seen, changed := c.programs[key]; changed {
		return seen
	}
	return serverPrograms.Get(c.tx, key).Value
}

// noteProgram stores what a node sees in the container of a spec. A tag can move to an image that is no server, so none is news too.
func (c *Catalog) noteProgram(spec *swarm.ServiceSpec, reported *volumepb.Database) {
	key := programKey(spec)
	seen := volume.Program{Name: reported.GetProgram(), Directory: reported.GetDirectory()}
	if seen == c.loadProgram(key) {
		return
	}

	c.programs[key] = seen
	if seen.Name == "" {
		c.more = append(c.more, serverPrograms.Delete(key))
		return
	}
	c.more = append(c.more, serverPrograms.Put(key, seen))
	c.forgetUnusedPrograms()
}

func (c *Catalog) forgetUnusedPrograms() {
	used := map[string]bool{}
	for _, svc := range c.tx.Services() {
		for _, spec := range svc.Revs {
			used[programKey(spec)] = true
		}
	}

	for _, key := range serverPrograms.Names(c.tx, "") {
		if !used[key] {
			c.more = append(c.more, serverPrograms.Delete(key))
		}
	}
}
