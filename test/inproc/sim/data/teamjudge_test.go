// This file judges the histories of a team. It knows what people have asked for, the verdicts that they got, and what processes were given.

package data

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/feature"
	"skein/manager/store"
)

const onlyWhenAsked = "production changes only when asked"

// mostWritesOfStep bounds the revisions that one step causes, with its rollbacks.
const mostWritesOfStep = 8

// The settings of production. The first three are variables.
const (
	region        = "REGION" // is only ever in .env
	apiKey        = "KEY"    // is in .env, until somebody sets it
	banner        = "BANNER" // has a default in the file
	secretContent = "secret"
	routePassword = "password"
	maintenance   = "maintenance"
	replicaCount  = "replicas"
)

// wish is a value that somebody has asked a setting to have.
type wish struct {
	value      string
	deployID   string // that rolls it out. If that is rolled back, so is the wish.
	superseded bool   // that deploy was ended before it could succeed
	// overrides are the values that Docker's commands were told to write over it. They belong to those versions until the next wish.
	overrides []string
	undone    bool // a rotation that has itself failed or was itself rolled back. The next deploy tries it again.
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
	return slices.IndexFunc(t.wishes[setting], func(w *wish) bool { return w.value == value || slices.Contains(w.overrides, value) })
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

// passwordOf returns the one that counts: a route's own label wins over that of all routes.
func passwordOf(spec *swarm.ServiceSpec) string {
	labels := route.Number(spec.Labels)
	return labels[labels.LabelOf(0, "password")]
}

func storedSettings(tx store.ReadTx, spec *swarm.ServiceSpec) map[string]string {
	settings := settingsOf(spec.TaskTemplate.ContainerSpec.Env, secretOf(tx, spec))
	settings[routePassword] = passwordOf(spec)
	settings[replicaCount] = fmt.Sprint(*spec.Mode.Replicated.Replicas)
	settings[maintenance] = maintenanceOf(spec)
	return settings
}

func maintenanceOf(spec *swarm.ServiceSpec) string {
	if route.Of(spec.Labels)[0].Maintenance {
		return "on"
	}
	return "off"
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
		t.judgeProtection(tx)
		if svc.Revision > uint64(mostWritesOfStep*(t.serial+1)) {
			t.violate(onlyWhenAsked, "web is written again and again: it has revision %d", svc.Revision)
		}
		settings := storedSettings(tx, svc.Spec)
		t.judgeWrite(svc, settings)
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

// judgeWrite demands that a secret goes back only in a write that undoes nothing but its rotation, which has failed or which somebody
// has asked to undo.
func (t *team) judgeWrite(svc *store.Service, settings map[string]string) {
	before, had := t.stored, t.storedValues
	t.stored, t.storedValues = svc, settings
	if settings[replicaCount] != "0" {
		t.lastReplicas = settings[replicaCount]
	}
	if before == nil || before.Id != svc.Id {
		return
	}
	if imageOf(before) != imageOf(svc) || !maps.Equal(had, settings) {
		t.note("revision %d of web has %s and %v", svc.Revision, imageOf(svc), settings)
	}
	if imageOf(before) != imageOf(svc) {
		t.judgeVersion(before, svc)
	}
	from, to := t.findWish(secretContent, had[secretContent]), t.findWish(secretContent, settings[secretContent])
	if to >= from {
		return
	}
	sameCode := imageOf(before) == imageOf(svc) && had[apiKey] == settings[apiKey] && had[banner] == settings[banner]
	hasFailed := slices.ContainsFunc(t.processes, func(p *process) bool {
		return p.crashed && p.secret == had[secretContent] && p.image == imageOf(svc)
	})
	wasUndone := t.wishes[secretContent][from].undone
	if !wasUndone && !(sameCode && (hasFailed || t.askedToUndo == had[secretContent])) {
		t.wrongValue("web is rolled back", secretContent, settings[secretContent])
		return
	}
	if to < 0 && t.askedToUndo == had[secretContent] {
		t.wishes[secretContent] = slices.Insert(t.wishes[secretContent], 0, &wish{value: settings[secretContent]})
		to = 0
	}
	for _, w := range t.wishes[secretContent][to+1:] {
		w.undone = true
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
		if t.storedValues[replicaCount] == "0" {
			for _, setting := range []string{region, apiKey, banner, secretContent} {
				t.judgeSetting(setting, t.storedValues[setting])
			}
		}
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
		t.wishes[setting] = []*wish{{value: value, overrides: last.overrides}}
		delete(t.metCrash, setting)
	case slices.Contains(last.overrides, value):
	case last.undone && t.findWish(setting, value) >= 0:
	case last.superseded && t.metCrash[setting] && t.findWish(setting, value) >= 0:
		// A variable that was rolled out together with a crashing version may be the cause. It goes back with that, until the next deploy.
	default:
		t.wrongValue("web runs", setting, value)
	}
}

// wrongValue notes the first value that nobody wants any more.
func (t *team) wrongValue(where, setting, value string) {
	if !hasRule(t.broken, onlyWhenAsked) {
		t.violate(onlyWhenAsked, "%s with %s %q, and %q was asked for", where, setting, value, t.lastWish(setting).value)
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

func isUpdatePaused(svc *store.Service) bool {
	return updateState(svc) == swarm.UpdateStatePaused || updateState(svc) == swarm.UpdateStateRollbackPaused
}

// isSteady reports whether exactly the replicas of web serve, and have proved themselves.
func (t *team) isSteady(tx store.ReadTx) bool {
	svc := stackService(tx, web)
	if svc == nil || isUpdating(svc) || time.Since(t.lastStep) < time.Second {
		return false
	}
	// The replacement of a task on a node that is cut off can outlast the update that has ordered it.
	isComing := func(task *store.Task) bool { return task.Desired <= api.TaskRunning && task.State < api.TaskRunning }
	if slices.ContainsFunc(tx.TasksByService(svc.Id), isComing) {
		return false
	}
	serving := t.serving(web)
	isNew := func(p *process) bool { return !p.passedBy(time.Now()) }
	return !isUpdatePaused(svc) && len(serving) == int(*svc.Spec.Mode.Replicated.Replicas) && !slices.ContainsFunc(serving, isNew)
}
