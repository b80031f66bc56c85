// This file says what the rule "one database server for a directory" of package volumes means for a deploy.

package plan

import (
	"context"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
)

// noteOtherDirectories tells rollbacks which databases start on new files although their mounts stay. Only their images say so.
func (p *planner) noteOtherDirectories(context.Context) error {
	for _, st := range p.rec.Steps {
		ofImages := p.Client.ImageDirectories[st.Name]
		before, after := p.before.Services[st.Name].Spec, p.target.Services[st.Name].Spec
		if ofImages.Deployed == "" || before == nil || after == nil {
			continue
		}

		deployed := volume.DirectoryWithImage(before.TaskTemplate.ContainerSpec, ofImages.Deployed)
		st.OtherDirectory = deployed != volume.DirectoryWithImage(after.TaskTemplate.ContainerSpec, ofImages.Next)
	}
	return nil
}

// checkDatabaseServers must run before planTasks, while the view has the services as they are deployed.
func (p *planner) checkDatabaseServers(context.Context) error {
	if p.Intent == project.IntentRollback {
		return nil // A rollback is never refused: see failureOfLockedOut.
	}

	next := map[string]*swarm.ServiceSpec{}
	for _, st := range p.rec.Steps {
		next[st.Name] = p.target.Services[st.Name].Spec
	}
	return p.read(func(tx store.ReadTx) error { return volumes.CheckServers(tx, placement.Fits, next) })
}
