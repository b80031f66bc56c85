// This file gives anonymous volumes a name, and takes it away again.

package data

import (
	"context"
	"path"
	"slices"
	"time"

	"skein/manager/api/project"
	"skein/manager/api/volume"
)

func givenName(target string) string { return "site_" + path.Base(target) }

// otherName returns the name that toggleName would give to the first volume of a service.
func (k kind) otherName(present string) string {
	target := k.mounts[0].Target
	if volume.IsUnnamedName(present) {
		return givenName(target)
	}
	return volume.UnnamedName(k.service, 1, target)
}

// toggleName deploys a file that names an anonymous volume, or no longer does. At times the new version crashes, and is rolled back.
func (s *site) toggleName() error {
	i := slices.IndexFunc(s.file, func(k kind) bool { return !k.disposable && s.ledger.accounts[k.service].mounts[0].Source == "" })
	if i < 0 || s.restored {
		return errNothing
	}
	before := s.file[i]
	home := s.subjectOf(before.service).home
	if home == nil {
		return errNothing
	}
	mounts := slices.Clone(before.mounts)
	if mounts[0].Source == "" {
		mounts[0].Source = givenName(mounts[0].Target)
	} else {
		mounts[0].Source = ""
	}
	s.file[i].mounts = mounts
	s.file[i].crashes = s.users.IntN(3) == 0
	err := s.upgrade()
	s.said(err, "%s gets the volume %q; it crashes: %v", before.service, mounts[0].Source, s.file[i].crashes)
	if s.file[i].crashes {
		s.file[i] = before
	}
	if err != nil {
		return err
	}
	watch := s.upTo(15 * time.Second)
	return s.run(nameVolume, home, func(context.Context) error {
		time.Sleep(watch) // The deploy goes on by itself.
		return nil
	})
}

// keepRecoveredNames has the file follow a recovered state. That may have forgotten a naming, so that both names end up with data. A file
// which then changed the name would ask for the other data, and so people leave the names alone from now on.
func (s *site) keepRecoveredNames() {
	for i, k := range s.file {
		s.file[i].mounts = s.deployed(k.service).Spec.TaskTemplate.ContainerSpec.Mounts
	}
}

func (s *site) rollBackSite() error {
	if s.restored {
		return errNothing
	}
	return s.call("POST /skein/stacks/{id}/rollback", "site", project.Rollback{}, nil)
}
