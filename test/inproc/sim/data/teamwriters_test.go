// This file has the steps in which a team writes the service web, and says what each of them asks for.

package data

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/project"
	"skein/manager/api/protection"
	"skein/manager/api/rotation"
	"skein/manager/lineage"
	"skein/manager/store"
)

// The targets of the verb "file". They hold for the whole history.
const (
	hasCanary          = "canary"
	leavesReplicasOpen = "no-replicas"
)

func (s script) fileHas(trait string) bool {
	return slices.ContainsFunc(s.steps, func(next step) bool { return next.verb == "file" && next.target == trait })
}

// replicasOfFile is what a new service gets.
func (t *team) replicasOfFile() int {
	if t.fileHas(leavesReplicasOpen) {
		return 1
	}
	return t.replicas
}

func (t *team) readWeb() (svc *store.Service, settings map[string]string) {
	t.inspect(func(tx store.ReadTx) {
		svc = stackService(tx, web)
		settings = storedSettings(tx, svc.Spec)
	})
	return svc, settings
}

// replicasAfterDeploy is the file's number, or a higher one that was set by hand. A deploy starts a web that was scaled to zero.
func (t *team) replicasAfterDeploy() (replicas string) {
	if t.fileHas(leavesReplicasOpen) {
		t.locked(func() { replicas = t.lastReplicas })
		return replicas
	}

	svc, _ := t.readWeb()
	return fmt.Sprint(max(t.replicasOfFile(), int(*svc.Spec.Mode.Replicated.Replicas)))
}

// deployCheckout demands that a deploy writes the right replicas. Those that it found may return with its rollback.
func (t *team) deployCheckout(checkout, image string) error {
	replicas := t.replicasAfterDeploy()
	t.beginDeployOfPolicies()
	err := t.ask(replicaCount, replicas, func() (string, error) {
		return "", t.deployProject("shop", t.readCheckout("shop", checkout, image))
	})
	if svc, has := t.readWeb(); imageOf(svc) == image && has[replicaCount] != replicas {
		t.locked(func() { t.wrongValue("web is deployed", replicaCount, has[replicaCount]) })
	}
	return err
}

// override allows a value that one of Docker's commands is told to write.
func (t *team) override(setting, value string) {
	t.locked(func() {
		for _, w := range t.wishes[setting] {
			w.overrides = append(w.overrides, value)
		}
	})
}

// deployWithDocker sends what the gateway makes of "docker stack deploy". That knows only .env, and always names the replicas.
func (t *team) deployWithDocker(image string) error {
	svc, _ := t.readWeb()
	file := t.readCheckout("shop", olderClient, image).Services[0].Spec
	file.TaskTemplate.ContainerSpec.Secrets = svc.Spec.TaskTemplate.ContainerSpec.Secrets
	file.Mode.Replicated.Replicas = new(uint64(t.replicasOfFile()))
	notice := project.Notice{
		Key: image, Pending: true, Service: svc.Id, FailureAction: string(file.UpdateConfig.FailureAction), Mentions: protection.Mentioned(&file),
	}
	if err := t.call(project.RouteNotice, "shop", notice, nil); err != nil {
		return err
	}
	t.override(apiKey, envFile[apiKey])
	t.override(maintenance, "off")
	t.override(banner, defaultBanner)
	t.override(replicaCount, fmt.Sprint(t.replicasOfFile()))
	t.beginDeployOfPolicies()
	err := t.updateService(web, func(spec *swarm.ServiceSpec, request *api.UpdateRequest) {
		*spec = file
		request.FromFile = true
	})
	return cmp.Or(err, t.call(project.RouteNotice, "shop", project.Notice{Key: image, Refused: err != nil}, nil))
}

func (t *team) updateImage(image string) error {
	t.mayStayBroken = true // An update may pause, and a deploy leaves a service that somebody else has changed.
	return t.updateService(web, func(spec *swarm.ServiceSpec, _ *api.UpdateRequest) {
		setImage(spec, image)
		if t.defect == resetsReplicas {
			spec.Mode.Replicated.Replicas = new(uint64(1))
		}
	})
}

// setByHand changes a setting that needs no rollout, so its former value may never be seen again.
func (t *team) setByHand(setting, value string, edit func(*swarm.ServiceSpec)) error {
	if _, has := t.readWeb(); has[setting] == value {
		return errors.New("nothing is to be changed")
	}
	err := t.ask(setting, value, func() (string, error) {
		return "", t.updateService(web, func(spec *swarm.ServiceSpec, _ *api.UpdateRequest) { edit(spec) })
	})
	if err == nil {
		t.locked(func() { t.wishes[setting] = []*wish{t.lastWish(setting)} })
	}
	return err
}

func (t *team) scaleByHand(count string) error {
	replicas, err := strconv.ParseUint(count, 10, 64)
	if err != nil {
		panic(err)
	}
	if replicas == 0 {
		t.mayStayBroken = true // Any version counts as good while it has no task.
	}
	err = t.setByHand(replicaCount, count, func(spec *swarm.ServiceSpec) { spec.Mode.Replicated.Replicas = &replicas })
	if err == nil {
		t.removedCounts = nil
	}
	return err
}

func (t *team) setMaintenance(value string) error {
	return t.setByHand(maintenance, value, func(spec *swarm.ServiceSpec) {
		maps.DeleteFunc(spec.Labels, func(label, _ string) bool { return strings.HasSuffix(label, ".maintenance") })
		if value == "on" {
			spec.Labels["skein.routes.maintenance"] = value
		}
	})
}

// rollBackStack may undo a deploy from before "stack rm", since the history outlives the stack. The replicas that it found then return.
func (t *team) rollBackStack() error {
	for _, earlier := range t.removedCounts {
		t.override(replicaCount, earlier.value)
	}

	request := project.Rollback{Options: t.options()}
	if image := t.rejectedBeforeVariable(); image != "" {
		t.locked(func() { t.counts[rollbackAfterVariable]++ })
		if t.defect == forgetsRejection {
			request.To = t.deployOf(image)
		}
	}
	return t.call("POST /skein/stacks/{id}/rollback", "shop", request, nil)
}

// returnToLastGood is "skein rollback SERVICE". It asks for none of the kept values, unless web has only one version.
func (t *team) returnToLastGood() error {
	list, err := t.term.control.ListRevisions(t.ctx, &api.RevisionsRequest{Ref: "shop_web", Limit: 1})
	if err != nil {
		return err
	}
	var newest endpoint.Revision
	if err := json.Unmarshal(list.Json[0], &newest); err != nil {
		panic(err)
	}
	if newest.LastGood == nil || *newest.LastGood == 0 {
		return errors.New("there is no earlier good version")
	}
	t.allowEarlierVariables(*newest.LastGood)
	return t.updateService(web, func(_ *swarm.ServiceSpec, request *api.UpdateRequest) {
		request.Rollback = endpoint.RollbackLastGood
		request.RollbackTo = *newest.LastGood
		if t.defect == returnsExactly {
			request.Rollback = "revision"
		}
	})
}

// allowEarlierVariables allows the variables of a revision if web has no other image to return to. A rollback then undoes "skein env".
func (t *team) allowEarlierVariables(target uint64) {
	var earlier map[string]string
	hasEarlierImage := false
	t.inspect(func(tx store.ReadTx) {
		svc := stackService(tx, web)
		specs := map[uint64]*swarm.ServiceSpec{}
		tx.Revisions(svc.Id, func(r *api.Revision) bool {
			specs[r.Number] = new(swarm.ServiceSpec)
			if err := json.Unmarshal(r.SpecJson, specs[r.Number]); err != nil {
				panic(err)
			}
			return true
		})

		earlier = settingsOf(specs[target].TaskTemplate.ContainerSpec.Env, "")
		hasEarlierImage = slices.ContainsFunc(lineage.Changes(tx, svc), func(change *api.SpecChange) bool {
			before := specs[change.Revision-1]
			return before != nil && before.TaskTemplate.ContainerSpec.Image != svc.Spec.TaskTemplate.ContainerSpec.Image
		})
	})

	if !hasEarlierImage {
		t.override(apiKey, earlier[apiKey])
		t.override(banner, earlier[banner])
	}
}

// undoLastWrite is Docker's rollback. It asks for the previous spec, apart from passwords, backups and secrets that other writes rotated.
func (t *team) undoLastWrite() error {
	svc, has := t.readWeb()
	if svc.Previous == nil {
		return errors.New("there is no previous spec")
	}
	t.mayStayBroken = true // The previous spec may be one that has failed.
	var previous map[string]string
	t.inspect(func(tx store.ReadTx) {
		previous = storedSettings(tx, svc.Previous)
		t.askedToUndo = has[secretContent]
	})
	for _, setting := range []string{apiKey, banner, replicaCount, maintenance} {
		t.override(setting, previous[setting])
	}
	defer t.locked(func() { t.askedToUndo = "" })
	return t.updateService(web, func(_ *swarm.ServiceSpec, request *api.UpdateRequest) { request.Rollback = "previous" })
}

func (t *team) abortCanary() error {
	t.locked(func() { t.askedToUndo = t.storedValues[secretContent] })
	defer t.locked(func() { t.askedToUndo = "" })
	err := t.call("POST /skein/canaries/{id}/abort", "shop_web", nil, nil)
	if err == nil {
		t.metCrash = map[string]bool{apiKey: true, banner: true} // To abort a version is to call it bad.
		revision := func(tx store.ReadTx) uint64 { return stackService(tx, web).Revision }
		aborted, _ := t.readWeb()
		t.waitFor(func(tx store.ReadTx) bool {
			return revision(tx) > aborted.Revision || !isUpdating(stackService(tx, web))
		})
	}
	return err
}

func (t *team) rotateTo(content string) error {
	return t.ask(secretContent, content, func() (string, error) {
		return "", t.call("POST /skein/secrets/{id}/update", "shop_key", rotation.Update{Data: []byte(content)}, nil)
	})
}

// rotateBadly gives a settled app a secret that crashes it, and a colleague deploys before anybody has noticed. The app must end up
// running with the content that works. Then the secret is corrected.
func (t *team) rotateBadly() error {
	var isRunning bool
	t.locked(func() { isRunning = t.settled && len(t.serving(web)) > 0 })
	if !isRunning {
		return errors.New("the app is not at rest")
	}
	if err := t.rotateTo(fmt.Sprint(crashes, ":", t.serial)); err != nil {
		return err
	}
	t.awaitRollouts()
	t.locked(func() { t.lastWish(secretContent).undone = true })
	t.said(t.deployCheckout(withEnvFile, fmt.Sprint(good, ":", t.serial)), "deploy with the bad secret")
	if !t.waitFor(func(store.ReadTx) bool { return t.settled }) {
		t.locked(func() { t.violate(onlyWhenAsked, "web does not return from a rotation that has itself failed") })
	}
	return t.rotateTo(fmt.Sprint("corrected:", t.serial))
}

func (t *team) awaitRollouts() {
	t.wait(time.Second)
	t.waitFor(func(tx store.ReadTx) bool { return !t.busy && !isUpdating(stackService(tx, web)) })
}

// repair ends a history in which people have left a crashing version in force. They deploy one that works.
func (t *team) repair() {
	if !t.mayStayBroken {
		return
	}
	t.awaitRollouts()
	svc, has := t.readWeb()
	isBroken := slices.ContainsFunc([]string{imageOf(svc), has[apiKey], has[banner]}, func(v string) bool { return behaviour(v) == crashes })
	if isBroken {
		t.said(t.deployCheckout(withEnvFile, "good:repaired"), "repair")
	}
}
