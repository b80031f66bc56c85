// This file has the managers remember which hooks of an app are only for its previews. The spec of a hook does not show its profile, and
// package check must know it to refuse the hook from any client.

package plan

import (
	"context"
	"slices"
	"strings"

	"skein/manager/api/preview"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/previewstate"
	"skein/runtime/errkind"
)

// planMaskingHooks stores what the client says about the files, before their services are checked.
func (p *planner) planMaskingHooks(ctx context.Context) error {
	_, err := p.writes.Update(ctx, func(tx store.WriteTx) error {
		if p.MaskingHooks == nil {
			return p.refuseLikelyMasks(tx)
		}
		app, hooks := p.Stack, slices.Clone(p.MaskingHooks)
		if pre, isPreview := previewstate.Get(tx, p.Stack); isPreview {
			app = pre.Of
			// Whoever may only deploy previews must not be able to block a hook that production has.
			hooks = slices.DeleteFunc(hooks, func(key string) bool { return p.Checked != "" && tx.ServiceByName(app+"_"+key) != nil })
			hooks = append(hooks, previewstate.MaskingHooks.Get(tx, app).Value...)
		}
		slices.Sort(hooks)
		hooks = slices.Compact(hooks)
		switch {
		case len(hooks) > project.MaxObjects || slices.ContainsFunc(hooks, func(key string) bool { return len(key) > MaxName }):
			return errkind.Invalid("stack %s has more than %d masking hooks, or one whose name has more than %d bytes", app, project.MaxObjects, MaxName)
		case slices.Equal(hooks, previewstate.MaskingHooks.Get(tx, app).Value):
		case len(hooks) == 0:
			tx.Add(previewstate.MaskingHooks.Delete(app))
		default:
			tx.Add(previewstate.MaskingHooks.Put(app, hooks))
		}
		return nil
	})
	if err != nil || len(p.writes.changes) == 0 {
		return err
	}
	return p.keep(ctx)
}

// refuseLikelyMasks is for a request that does not name the masking hooks. If previews get production's data, a hook that so far only
// they have is likely to mask it.
func (p *planner) refuseLikelyMasks(tx store.ReadTx) error {
	for _, s := range p.Services {
		if ledger.HookOf(&s.Spec) == "" || p.before.Services[s.Spec.Name].Spec != nil {
			continue
		}
		for _, stack := range previewstate.Records.Names(tx, p.Stack) {
			pre, _ := previewstate.Get(tx, stack)
			getsBackups := slices.ContainsFunc(pre.Allowed, func(item string) bool { return strings.HasPrefix(item, preview.Backup+":") })
			twin := tx.ServiceByName(stack + strings.TrimPrefix(s.Spec.Name, p.Stack))
			if pre.Of == p.Stack && getsBackups && twin != nil && ledger.HookOf(twin.Spec) != "" {
				return errkind.Invalid("hook %s may be one that masks data, since only previews such as %s have it: deploy without the profile \"preview\". "+
					"If it is meant for production, deploy the files with \"skein deploy\", or remove those previews", s.Spec.Name, stack)
			}
		}
	}
	return nil
}
