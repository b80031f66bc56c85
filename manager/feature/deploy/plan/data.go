package plan

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/versions"
	"skein/runtime/errkind"
)

// keep commits the recorded changes to the copy, and keeps them for the start of the deploy.
func (p *planner) keep(ctx context.Context) error {
	_, err := p.cluster.Update(ctx, func(tx store.WriteTx) error {
		for _, c := range p.writes.changes {
			if tx.Add(c); c.GetExpect().GetVersion() <= p.cluster.Base { // later versions are the copy's own
				p.prepare = append(p.prepare, c)
			}
		}
		return nil
	})
	return err
}

func (p *planner) setContent(ctx context.Context, id string, f func(store.WriteTx) error) error {
	if ledger.Protected(p.Options, id) {
		return errkind.Denied("%s may not change its content: a service uses it that is outside the user's stacks or grants", p.Author)
	}
	return p.write(ctx, f)
}

// write is keep for the changes that a function makes.
func (p *planner) write(ctx context.Context, f func(store.WriteTx) error) error {
	if _, err := p.writes.Update(ctx, f); err != nil {
		return err
	}
	return p.keep(ctx)
}

func (p *planner) note(kind, name, action string, fields []project.Field) {
	p.plan.Changes = append(p.plan.Changes, project.Change{Kind: kind, Name: name, Action: action, Fields: fields})
	p.rec.LogRoutine("%s %s %s", ledger.ActionVerbs[action], kind, name)
}

func (p *planner) foreign(kind, name string) error {
	return errkind.Conflict("%s %s already exists, and is not part of stack %s: choose another name, or declare it external", kind, name, p.Stack)
}

func (p *planner) planNetworks(ctx context.Context) error {
	for _, want := range p.Networks {
		have := p.read(func(tx store.ReadTx) *store.Network { return tx.NetworkByName(want.Name) })
		switch {
		case have == nil:
			created, err := p.control.CreateNetwork(ctx, &api.CreateRequest{SpecJson: ledger.Encode(want)})
			if err == nil {
				err = p.keep(ctx)
			}
			if err != nil {
				return about(ledger.KindNetwork, want.Name, err)
			}
			p.warn(created.Warnings...)
			p.note(ledger.KindNetwork, want.Name, project.Create, nil)
		case have.Labels[api.StackLabel] != p.Stack:
			return p.foreign(ledger.KindNetwork, want.Name)
		default:
			for _, f := range ledger.ChangedFields(settings(ledger.RequestOf(have)), settings(want)) {
				p.warn(fmt.Sprintf("network %s keeps its %s: a network cannot be changed; give the new one another name", want.Name, f.Path))
			}
		}
	}
	return nil
}

// settings leaves out what has only one possible value, however it is spelt.
func settings(n network.CreateRequest) network.CreateRequest {
	n.Driver, n.Scope = "", ""
	return n
}

func (p *planner) planData(ctx context.Context) error {
	if p.Intent == project.IntentRollback {
		return p.planVersions(ctx)
	}
	for i, list := range [][]swarm.SecretSpec{p.Secrets, p.Configs} {
		kind := []string{store.KindSecret, store.KindConfig}[i]
		for _, want := range list {
			if kind == store.KindSecret {
				want = p.decideSecret(want)
			}
			if err := p.planContent(ctx, kind, want); err != nil {
				return about(kind, want.Name, err)
			}
		}
	}
	return nil
}

// findData looks a secret or config up by its name alone.
func (p *planner) findData(kind, name string) (found *store.Dependency) {
	p.view(func(tx store.ReadTx) {
		if d, err := tx.FindDependency(kind, name); err == nil && d.Name == name {
			found = d
		}
	})
	return found
}

func (p *planner) planContent(ctx context.Context, kind string, want swarm.SecretSpec) error {
	have := p.findData(kind, want.Name)
	if have == nil {
		if _, err := p.control.CreateDependency(ctx, &api.DependencyRequest{Kind: kind, SpecJson: ledger.Encode(want)}); err != nil {
			return err
		}
		p.note(kind, want.Name, project.Create, nil)
		return p.keep(ctx)
	}
	content, same := want.Data, len(want.Data) == 0 || bytes.Equal(want.Data, have.Data)
	own, ours := p.before.Data[have.Id]
	if !ours && (p.Checked != "" || !same) { // as with docker stack deploy, an admin's stack takes over an equal one
		return p.foreign(kind, want.Name)
	}
	want.Data = nil
	changed := ledger.ChangedFields(ledger.SpecOf(have), want)
	if changed != nil {
		if _, err := p.control.UpdateDependency(ctx, &api.DependencyRequest{Kind: kind, Ref: have.Id, Version: have.Meta.GetVersion(), SpecJson: ledger.Encode(want)}); err != nil {
			return err
		}
		if err := p.keep(ctx); err != nil {
			return err
		}
	}
	if !same {
		err := p.setContent(ctx, have.Id, func(tx store.WriteTx) error {
			putVersion := versions.PutFromFiles
			if p.Intent == project.IntentVariables {
				putVersion = versions.Put
			}
			version, err := putVersion(tx, have.Id, content, p.rec.Author, time.Now())
			changed = append(changed, ledger.ChangedFields(own, ledger.Data{Kind: kind, Name: own.Name, Version: version})...)
			return err
		})
		if err != nil {
			return err
		}
	}
	if changed != nil {
		p.note(kind, want.Name, project.Update, changed)
	}
	return nil
}

// planVersions returns secrets and configs to the versions of the earlier revision.
func (p *planner) planVersions(ctx context.Context) error {
	inForce, err := p.bringBackData(ctx)
	if err != nil {
		return err
	}
	maps.Copy(inForce, p.before.Data)

	withLogin := p.read(p.dataWithAcceptedLogins)
	for _, id := range ledger.SortedKeys(p.Earlier.Data) {
		switch want, have := p.Earlier.Data[id], inForce[id]; {
		case have == want, withLogin[id]:
		case have.Name != "":
			if err := p.setContent(ctx, id, func(tx store.WriteTx) error { return versions.Return(tx, id, want.Version) }); err != nil {
				return about(want.Kind, want.Name, err)
			}
			p.note(want.Kind, want.Name, project.Update, ledger.ChangedFields(have, want))
			// Package revise cannot see this for a secret that is reloaded in place, since no spec names its version.
			if want.Kind == store.KindSecret && want.Version < have.Version {
				p.warn(revise.EarlierSecretWarning(want.Name, want.Version, have.Version))
			}
		case p.findData(want.Kind, want.Name) != nil:
			p.warn(fmt.Sprintf("%s %s was replaced since that revision: it keeps its content", want.Kind, want.Name))
		}
	}
	return nil
}
