package dbservers

import (
	"fmt"
	"slices"

	"skein/manager/api/volume"
	"skein/runtime/errkind"
)

// Pair is two services on the files of one database.
type Pair struct {
	own, other Server
	// Refused: one would start a server beside the running server of the other. Any other pair gets a warning.
	Refused bool
}

// Pairs returns those of which a stack has at least one side, given the cluster's servers before and after a change of that stack.
func Pairs(stack string, before, after []Server) (pairs []Pair) {
	runsAlready := func(s Server) bool {
		return slices.ContainsFunc(before, func(b Server) bool { return b.service == s.service && b.database == s.database })
	}

	for _, own := range after {
		if own.stack != stack {
			continue
		}

		for _, other := range after {
			if other.service == own.service || other.database != own.database {
				continue
			}

			pair := Pair{own: own, other: other}
			startsSecond := !runsAlready(own) && runsAlready(other)
			ranTogether := slices.Contains(own.ranBeside, other.service)
			pair.Refused = startsSecond && !ranTogether && pair.bothSave() && pair.bothServe(after)

			if pair.Refused || !slices.ContainsFunc(pairs, pair.hasServicesOf) {
				pairs = append(pairs, pair)
			}
		}
	}
	return pairs
}

func (p Pair) bothSave() bool { return !p.own.savesNothing && !p.other.savesNothing }

// bothServe reports whether it is clear that both sides are servers.
func (p Pair) bothServe(all []Server) bool {
	if p.own.role == server && p.other.role == server {
		return true
	}

	// A file that starts its database by a script is deployed a second time. Beside a known server, the two would be its sidecars.
	isCopy := p.own.stack != p.other.stack && slices.Equal(p.own.command, p.other.command)
	hasKnownServer := slices.ContainsFunc(all, func(s Server) bool { return s.database == p.own.database && s.role == server })
	return isCopy && !hasKnownServer
}

func (p Pair) hasServicesOf(q Pair) bool {
	services := []string{p.own.service, p.other.service}
	return slices.Contains(services, q.own.service) && slices.Contains(services, q.other.service)
}

// BindsProjectFolder reports whether the files are in a project folder, which both sides reach by a bind mount and neither by a volume.
func (p Pair) BindsProjectFolder() bool {
	return p.own.isInProject && p.own.storage.Kind == volume.StorageHostPath && p.other.storage.Kind == volume.StorageHostPath
}

// Refusal is the error for a pair that is Refused.
func (p Pair) Refusal() error {
	return errkind.Precondition("service %s would start a second %s on %s, where %s runs one, and two servers on the same files lose data. "+
		`%s. To hand the data over instead, first run "skein service scale %[4]s=0"`, p.own.service, p.own.product, p.own.place(), p.other.service, p.fix())
}

// Warning is the text for any other pair.
func (p Pair) Warning() string {
	if !p.bothSave() {
		return fmt.Sprintf("services %s and %s share the files of %s in %s, and a server that saves nothing still loads a dump that it finds there. %s",
			p.own.service, p.other.service, p.own.product, p.own.place(), p.fix())
	}

	return fmt.Sprintf("services %s and %s share the files of %s in %s, and lose data if both run a server. %s, or mount it read-only in the one that runs none",
		p.own.service, p.other.service, p.own.product, p.own.place(), p.fix())
}

func (s Server) place() string {
	storage := s.storage
	switch storage.Kind {
	case volume.StorageHostPath:
		return fmt.Sprintf("%s of node %s", storage.Path, s.hostname)
	case volume.StorageBoundFolder:
		return fmt.Sprintf("volume %s (%s) of node %s", storage.Name, storage.Path, s.hostname)
	}
	return fmt.Sprintf("volume %s of node %s", storage.Name, s.hostname)
}

func (p Pair) fix() string {
	if p.own.storage.Path != "" {
		return "Give one of them another folder"
	}
	return "Give one of them a volume with another name"
}
