// Package secrets answers the routes that list, update and roll back the versions of secrets and configs.
// Package updates judges their rollout.
package secrets

import (
	"cmp"
	"context"
	"time"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/project"
	"skein/manager/api/rotation"
	"skein/manager/dblogin"
	"skein/manager/feature"
	"skein/manager/feature/logins"
	"skein/manager/feature/updates"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/manager/store/versions"
	"skein/runtime/errkind"
)

// New returns the feature with the routes of versions.
func New(env feature.Env, j *updates.Judge) feature.Feature {
	secret, config := routes{env, store.KindSecret, j}, routes{env, store.KindConfig, j}
	return feature.Feature{Name: "secrets", Routes: feature.Routes(
		endpoint.Bind(endpoint.ListSecretVersions, secret.history),
		endpoint.BindBody(endpoint.UpdateSecret, secret.update),
		endpoint.BindBody(endpoint.RollBackSecret, secret.rollBack),
		endpoint.Bind(endpoint.ListConfigVersions, config.history),
		endpoint.BindBody(endpoint.UpdateConfig, config.update),
		endpoint.BindBody(endpoint.RollBackConfig, config.rollBack),
	)}
}

type routes struct {
	env   feature.Env
	kind  string
	judge *updates.Judge
}

func (s routes) history(_ context.Context, r feature.Request) (list []rotation.Entry, err error) {
	undecodable := s.env.Store.View(func(tx store.ReadTx) {
		var d *store.Dependency
		if d, err = tx.FindDependency(s.kind, r.Ref); err == nil {
			list = versions.History(tx, d.Id)
		}
	})
	return list, cmp.Or(undecodable, err)
}

func (s routes) update(ctx context.Context, r feature.Request, body rotation.Update) (result rotation.Result, err error) {
	changedLogins, err := s.checkLogins(ctx, r, body.Data)
	if err != nil {
		return result, err
	}

	rotate := func(tx store.WriteTx, d *store.Dependency) (uint64, error) {
		dblogin.Remember(tx, changedLogins)
		return versions.Rotate(tx, d.Id, body.Data, r.Author.String(), time.Now())
	}
	err = s.judge.Rotate(ctx, s.kind, r.Ref, func(begin updates.BeginRotation) error {
		result, err = s.change(ctx, r, begin, rotate)
		return err
	})
	return result, err
}

// checkLogins refuses a content with a login that its database does not accept. It returns the logins that change.
func (s routes) checkLogins(ctx context.Context, r feature.Request, content []byte) (changes []dblogin.Change, _ error) {
	err := s.env.Store.View(func(tx store.ReadTx) {
		// The write reports a name that is unknown, and a content that is empty.
		if d, err := tx.FindDependency(s.kind, r.Ref); err == nil && len(content) > 0 {
			changes = dblogin.ChangesOfContent(tx, d.Id, content)
		}
	})
	if err != nil {
		return nil, err
	}

	if err := logins.Try(ctx, s.env, changes); err != nil {
		return nil, err
	}
	return changes, dblogin.Refuse(dblogin.Risks(changes), r.Query[project.AllowQuery], "skein "+s.kind+" update")
}

func (s routes) rollBack(ctx context.Context, r feature.Request, body rotation.Rollback) (rotation.Result, error) {
	return s.change(ctx, r, nil, func(tx store.WriteTx, d *store.Dependency) (uint64, error) {
		to := cmp.Or(body.To, versions.Previous(tx, d.Id))
		if to == 0 {
			return 0, errkind.Conflict("%s %s has no previous version: it was never updated", d.Kind, d.Name)
		}
		return to, versions.Return(tx, d.Id, to)
	})
}

// chooser makes a version current, and returns its number.
type chooser func(store.WriteTx, *store.Dependency) (uint64, error)

// change has choose make a version current, and updates the services in the same transaction: a leader that dies leaves nothing half done.
func (s routes) change(ctx context.Context, r feature.Request, begin updates.BeginRotation, choose chooser) (result rotation.Result, err error) {
	err = s.env.Store.UpdateRetrying(ctx, func(tx store.WriteTx) error {
		d, err := tx.FindDependency(s.kind, r.Ref)
		if err != nil {
			return err
		}
		tx.Add(api.Expecting(d.Kind, d.Id, d.Meta.GetVersion()))
		number, err := choose(tx, d)
		if err != nil {
			return err
		}
		result = rotation.Result{Name: d.Name, Version: number, Changed: number != versions.Current(tx, d.Id)}
		for _, name := range lineage.Rotate(tx, d.Id, number, r.Author.String()) {
			if lineage.HoldsRotations(tx, tx.ServiceByName(name)) {
				result.Paused = append(result.Paused, name)
			} else {
				result.Restarting = append(result.Restarting, name)
			}
		}
		if begin != nil {
			begin(tx, d, result.Restarting)
		}
		return nil
	})
	return result, err
}
