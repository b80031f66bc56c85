// This file judges the histories of a team. It knows what people have asked for, the verdicts that they got, and what processes were given.

package data

import (
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature"
	"skein/manager/store"
)

const onlyWhenAsked = "production changes only when asked"

// A rotated secret must never come back. Two ways in which it does have names of their own, so that test/known can mark
// them without hiding any other.
const (
	outlastsCrash    = "a rotation outlasts a crashing version"
	outlastsRollback = "a rotation outlasts a rollback by hand"
)

// The settings of production. The first three are variables.
const (
	region        = "REGION" // is only ever in .env
	apiKey        = "KEY"    // is in .env, until somebody sets it
	banner        = "BANNER" // has a default in the file
	secretContent = "secret"
	routePassword = "password"
)

// wish is a value that somebody has asked a setting to have.
type wish struct {
	value      string
	deployID   string // that rolls it out. If that is rolled back, so is the wish.
	superseded bool   // that deploy was ended before it could succeed
}

// ask notes a wish while a request makes it, and withdraws it if the request is refused.
func (t *team) ask(setting, value string, request func() (deployID string, _ error)) error {
	asked := &wish{value: value}
	t.locked(func() { t.wishes[setting] = append(t.wishes[setting], asked) })
	deployID, err := request()
	t.locked(func() {
		asked.deployID = deployID
		if err != nil {
			t.wishes[setting] = slices.DeleteFunc(t.wishes[setting], func(w *wish) bool { return w == asked })
		}
	})
	return err
}

func (t *team) findWish(setting, value string) int {
	return slices.IndexFunc(t.wishes[setting], func(w *wish) bool { return w.value == value })
}

func (t *team) lastWish(setting string) *wish { return t.wishes[setting][len(t.wishes[setting])-1] }

func settingsOf(environment []string, secret string) map[string]string {
	settings := map[string]string{region: "", apiKey: "", banner: "", secretContent: secret}
	for _, entry := range environment {
		name, value, _ := strings.Cut(entry, "=")
		settings[name] = value
	}
	return settings
}

func passwordOf(spec *swarm.ServiceSpec) string {
	for label, value := range spec.Labels {
		if strings.HasSuffix(label, ".password") {
			return value
		}
	}
	return ""
}

// judgeEntry runs after each entry of the log: a moment is enough to expose a route, or to start a task with a leaked key.
func (t *team) judgeEntry(tx store.ReadTx) {
	t.settled = false
	if hasRule(t.broken, onlyWhenAsked) {
		return
	}
	if stackService(tx, "mask") != nil {
		t.violate(onlyWhenAsked, "the masking hook runs on production's rows")
	}
	if svc := stackService(tx, web); svc != nil {
		settings := settingsOf(svc.Spec.TaskTemplate.ContainerSpec.Env, secretOf(tx, svc.Spec))
		settings[routePassword] = passwordOf(svc.Spec)
		for setting, value := range settings {
			if t.findWish(setting, value) < 0 {
				t.wrongValue("web is stored", setting, value)
			}
		}
	}
	if svc := tx.ServiceByName(previewStack + "_web"); svc != nil {
		for setting, value := range settingsOf(svc.Spec.TaskTemplate.ContainerSpec.Env, secretOf(tx, svc.Spec)) {
			if value != defaultBanner && t.findWish(setting, value) >= 0 {
				t.violate(onlyWhenAsked, "the preview has production's %s", setting)
			}
		}
	}
}

// judgeAtRest demands that processes have the last wishes once nothing is in progress. From then on, no earlier value may come back.
func (t *team) judgeAtRest() {
	var isUnchanged bool
	t.locked(func() { isUnchanged = t.settled })
	if isUnchanged {
		return
	}
	answer, err := t.term.routes["GET /skein/deploys"](t.ctx, feature.Request{})
	if err != nil {
		panic(err)
	}
	deploys := answer.([]project.Deploy)
	t.inspect(func(tx store.ReadTx) {
		t.busy = slices.ContainsFunc(deploys, func(d project.Deploy) bool { return !d.State.Done() })
		t.settled = !t.busy && t.isSteady(tx)
		if !t.settled || hasRule(t.broken, onlyWhenAsked) {
			return
		}
		t.applyVerdicts(deploys)
		for _, p := range t.serving(web) {
			for setting, value := range settingsOf(p.environment, p.secret) {
				t.judgeSetting(setting, value)
			}
		}
	})
}

func (t *team) judgeSetting(setting, value string) {
	last := t.lastWish(setting)
	switch {
	case value == last.value:
		t.wishes[setting] = []*wish{{value: value}}
		delete(t.metCrash, setting)
		if setting == secretContent {
			t.secretsAtRollbacks = nil
		}
	case last.superseded && t.metCrash[setting] && t.findWish(setting, value) >= 0:
		// A variable that was rolled out together with a crashing version may be the cause. It goes back with that, until the next deploy.
	default:
		t.wrongValue("web runs", setting, value)
	}
}

// wrongValue notes the first violation of each rule by a value that nobody wants any more.
func (t *team) wrongValue(where, setting, value string) {
	rule := onlyWhenAsked
	switch {
	case setting != secretContent:
	case t.metCrash[setting] && t.findWish(setting, value) >= 0:
		rule = outlastsCrash
		t.revertedSecret = value
	case slices.Contains(t.secretsAtRollbacks, value):
		rule = outlastsRollback
	}
	if !hasRule(t.broken, rule) {
		t.violate(rule, "%s with %s %q, and %q was asked for", where, setting, value, t.lastWish(setting).value)
	}
}

// noteRollback is called before a rollback by hand. That may undo the deploy which has rolled out a reverted rotation at last.
func (t *team) noteRollback() {
	if t.revertedSecret != "" {
		t.secretsAtRollbacks = append(t.secretsAtRollbacks, t.revertedSecret)
	}
}

func (t *team) applyVerdicts(deploys []project.Deploy) {
	verdicts := map[string]project.State{}
	for _, d := range deploys {
		verdicts[d.ID] = d.State
	}
	for setting, wishes := range t.wishes {
		for _, w := range wishes {
			w.superseded = verdicts[w.deployID] == project.Failed
		}
		t.wishes[setting] = slices.DeleteFunc(wishes, func(w *wish) bool { return verdicts[w.deployID] == project.RolledBack })
		t.counts["variable taken back"] += len(wishes) - len(t.wishes[setting])
	}
}

// isSteady reports whether exactly the replicas of web serve, and have proved themselves.
func (t *team) isSteady(tx store.ReadTx) bool {
	svc := stackService(tx, web)
	if svc == nil || isUpdating(svc) || time.Since(t.lastStep) < time.Second {
		return false
	}
	isPaused := updateState(svc) == swarm.UpdateStatePaused || updateState(svc) == swarm.UpdateStateRollbackPaused
	serving := t.serving(web)
	isNew := func(p *process) bool { return !p.passedBy(time.Now()) }
	return !isPaused && len(serving) == t.replicas && !slices.ContainsFunc(serving, isNew)
}
