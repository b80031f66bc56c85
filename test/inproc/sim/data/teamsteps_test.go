// This file plays the script of a team's history. It stands in for the command line, which reads the folder and the app's record.

package data

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/preview"
	"skein/manager/api/project"
	"skein/manager/api/protection"
	"skein/manager/api/redact"
	"skein/manager/api/setting"
	"skein/manager/feature"
	"skein/manager/store"
)

// The checkouts from which people deploy. None has the route's password or a rotated secret.
const (
	withEnvFile    = "with-env"
	withoutEnvFile = "without-env"
	slowBuild      = "slow-build"   // it has read the record before the previous step
	olderClient    = "older-client" // it has .env, and knows nothing of the record
)

const (
	previewStack   = "shop--pr"
	defaultBanner  = "none"
	checkoutSecret = "secret-in-checkout"
)

var envFile = map[string]string{region: "eu", apiKey: "key-in-checkout"}

// team is the state of a team's history. What judgeEntry reads is written under the world's lock.
type team struct {
	*rollouts
	earlierRecord project.Record
	passwords     []*wish // all that the route has had
	removedCounts []*wish // the replicas that were wanted before "stack rm", until somebody scales again
	lastStep      time.Time
	mayStayBroken bool // somebody has done what can leave a crashing version in force

	wishes        map[string][]*wish // by setting: the value that it last had at rest, and those that were asked for since
	metCrash      map[string]bool    // by setting: something that crashes was rolled out in that time
	askedToUndo   string             // the secret that web had when somebody last asked to undo exactly its last change
	stored        *store.Service     // web after the last entry of the log
	storedValues  map[string]string
	lastReplicas  string // the last number other than zero
	rollingBack   string // the verb of the rollback whose request is under way
	rejections    []rejection
	busy, settled bool
}

func newTeam(r *rollouts) *team {
	return &team{rollouts: r, metCrash: map[string]bool{}, wishes: map[string][]*wish{
		region:        {{value: envFile[region]}},
		apiKey:        {{value: envFile[apiKey]}},
		banner:        {{value: defaultBanner}},
		secretContent: {{value: checkoutSecret}},
		routePassword: {{value: ""}},
		maintenance:   {{value: "off"}},
	}}
}

func (t *team) run(*people, uint64) {
	t.nextTick = time.Now()
	if err := cmp.Or(t.setPreviewDomain(), t.install(withEnvFile)); err != nil {
		panic(err)
	}
	t.earlierRecord = t.readRecord("shop")
	for _, next := range t.steps {
		if next.verb == "file" {
			continue // See fileHas.
		}
		t.wait(next.after)
		record := t.readRecord("shop")
		t.locked(func() { t.note("STEP %v", next) })
		if err := t.perform(next); err != nil {
			t.said(err, "refused")
		} else {
			t.locked(func() { t.counts[next.verb]++ })
		}
		t.earlierRecord = record
		t.lastStep = time.Now()
		t.locked(func() { t.settled = false })
	}
	t.repair()
	if !t.waitFor(func(store.ReadTx) bool { return t.settled }) {
		t.locked(func() { t.violate(onlyWhenAsked, "web does not come to run as it was asked to: %v", t.serving(web)) })
	}
}

func (t *team) perform(s step) error {
	t.serial++
	value := fmt.Sprint(cmp.Or(s.value, s.verb), ":", t.serial)
	overrulesDeploys := slices.Contains([]string{"stack-rm", "docker-deploy", "update", "scale", "last-good", "service-rollback"}, s.verb)
	if overrulesDeploys || t.options().Supersede {
		t.awaitBadVariables()
	}
	if s.value == crashes {
		t.metCrash = map[string]bool{apiKey: true, banner: true}
	}
	switch s.verb {
	case "deploy":
		return t.deployCheckout(s.target, value)
	case "docker-deploy":
		return t.deployWithDocker(value)
	case "update":
		return t.updateImage(value)
	case "scale":
		return t.scaleByHand(s.value)
	case "maintenance":
		return t.setMaintenance(s.value)
	case toLastGood:
		return t.rollBack(s.verb, t.returnToLastGood)
	case ofLastWrite:
		return t.rollBack(s.verb, t.undoLastWrite)
	case "abort":
		return t.abortCanary()
	case "bad-rotation":
		return t.rotateBadly()
	case "env-set":
		if _, has := t.readWeb(); s.value == crashes && has[replicaCount] == "0" {
			return errors.New("no task would show that the value is bad, so it would stay set")
		}
		return t.changeVariable(s.target, value, project.VariableChange{Set: map[string]string{s.target: value}})
	case "env-unset":
		return t.changeVariable(banner, defaultBanner, project.VariableChange{Unset: []string{banner}})
	case "rotate":
		return t.rotateTo(value)
	case "password":
		return t.setPassword()
	case ofStack:
		return t.rollBack(s.verb, t.rollBackStack)
	case "preview":
		return t.deployPreview(value)
	case "mask":
		return t.deployMaskingHook()
	case "stack-rm":
		return t.removeAndInstall()
	}
	return t.rollouts.perform(s)
}

// awaitBadVariables lets a variable that crashes the app be taken back. If its deploy were ended first, it would stay set, and the history
// would have nothing left to judge.
func (t *team) awaitBadVariables() {
	isBad := behaviour(t.lastWish(apiKey).value) == crashes || behaviour(t.lastWish(banner).value) == crashes
	if isBad {
		t.waitFor(func(store.ReadTx) bool { return !t.busy })
	}
}

// options has people supersede each other's deploys in every other history. In the rest the second one is refused.
func (t *team) options() project.Options { return project.Options{Supersede: t.seed%2 == 0} }

func (t *team) setPreviewDomain() error {
	var cluster *api.ClusterRecord
	t.state.View(func(tx store.ReadTx) { cluster = proto.CloneOf(tx.Cluster()) })
	cluster.SpecJson = encode(swarm.Annotations{Labels: map[string]string{preview.LabelDomain: "previews.example", setting.DownGrace.Name: "0s"}})
	return commit(t.ctx, t.state, &api.Change{Kind: &api.Change_PutCluster{PutCluster: cluster}})
}

func (t *team) readRecord(stack string) project.Record {
	request := feature.Request{Ref: stack, Query: url.Values{redact.Query: nil}}
	answer, err := t.term.routes["GET /skein/stacks/{id}/record"](t.ctx, request)
	if err != nil {
		panic(err)
	}
	return answer.(project.Record)
}

// readVariables returns the source of a deploy. What was set wins over the folder, and that over what is deployed.
func (t *team) readVariables(stack, checkout string) *project.Source {
	record := t.readRecord(stack)
	source := &project.Source{Files: []project.SourceFile{{Name: "compose.yaml"}}, Values: maps.Clone(envFile)}
	switch checkout {
	case olderClient:
		return source
	case slowBuild:
		record = t.earlierRecord
	case withoutEnvFile:
		clear(source.Values)
	}
	source.Basis = record.Version
	for _, v := range record.Variables {
		if v.Origin != project.OriginFolder && t.defect != folderWins {
			source.Values[v.Name] = v.Value
		}
	}
	for _, name := range []string{region, apiKey} {
		if source.Values[name] == "" && record.Source != nil && t.defect != blanksVariables {
			source.Values[name] = record.Source.Values[name]
			source.Kept = append(source.Kept, name)
		}
	}
	return source
}

func (t *team) readCheckout(stack, checkout, image string) project.Project {
	source := t.readVariables(stack, checkout)
	secret := swarm.SecretSpec{Data: []byte(checkoutSecret)}
	secret.Name = stack + "_key"
	secret.Labels = map[string]string{api.StackLabel: stack}

	spec := t.fileSpec(web, image)
	spec.Name = stack + "_web"
	spec.Labels[api.StackLabel] = stack
	if t.fileHas(hasCanary) {
		maps.Copy(spec.Labels, map[string]string{"skein.canary.steps": "50", "skein.canary.interval": "8s"})
	}
	if t.fileHas(leavesReplicasOpen) {
		spec.Mode.Replicated.Replicas = nil
	}
	container := spec.TaskTemplate.ContainerSpec
	container.Secrets[0].SecretName = secret.Name
	for _, v := range []struct{ name, text, byDefault string }{
		{banner, "${BANNER:-none}", defaultBanner},
		{apiKey, "${KEY}", ""},
		{region, "${REGION}", ""},
	} {
		container.Env = append(container.Env, v.name+"="+cmp.Or(source.Values[v.name], v.byDefault))
		source.Uses = append(source.Uses, project.Use{Kind: project.UseEnv, Object: spec.Name, Key: v.name, Text: []string{v.text}})
	}

	files := project.Project{Services: []project.Service{{Spec: spec}}, Secrets: []swarm.SecretSpec{secret}, Options: t.options()}
	if checkout != olderClient {
		files.Source = source
	}
	switch t.defect {
	case restoresSecret:
		files.RestoreSecrets = []string{secret.Name}
	case endsMaintenance:
		spec.Labels["skein.routes.maintenance"] = "off"
	case dropsPassword:
		if t.lastWish(routePassword).value != "" {
			spec.Labels["skein.routes.password"] = "off"
		}
	}
	return files
}

func (t *team) deployProject(stack string, files project.Project) error {
	_, err := t.applyAllowing(stack, files, backupTarget)
	return err
}

// install deploys the stack while it has no services, and awaits the verdict.
func (t *team) install(checkout string) error {
	t.locked(func() { t.wishes[replicaCount] = []*wish{{value: fmt.Sprint(t.replicasOfFile())}} })
	t.beginDeployOfPolicies()
	// After "stack rm -v", the person means to start again with the secret of the checkout.
	_, err := t.applyAllowing("shop", t.readCheckout("shop", checkout, "good:0"), "shop_key", backupTarget)
	t.waitFor(func(store.ReadTx) bool { return !t.busy })
	return err
}

func (t *team) changeVariable(name, value string, change project.VariableChange) error {
	change.Options = t.options()
	if svc, _ := t.readWeb(); behaviour(imageOf(svc)) == crashes {
		t.metCrash[name] = true // A rollback may have brought that version back.
	}
	return t.ask(name, value, func() (string, error) {
		var outcome project.VariableOutcome
		err := t.call("POST /skein/stacks/{id}/variables", "shop", change, &outcome)
		if outcome.Deploy == nil {
			return "", err
		}
		t.noteChangedVariable()
		return outcome.Deploy.ID, err
	})
}

func (t *team) setPassword() error {
	hash := fmt.Sprintf("staff:$2a$10$%053d", t.serial)
	err := t.setByHand(routePassword, hash, func(spec *swarm.ServiceSpec) {
		maps.DeleteFunc(spec.Labels, func(label, _ string) bool { return strings.HasSuffix(label, ".password") })
		spec.Labels["skein.routes.password"] = hash
	})
	if err == nil {
		t.passwords = append(t.passwords, t.lastWish(routePassword))
	}
	return err
}

func (t *team) deployPreview(key string) error {
	change := project.VariableChange{Set: map[string]string{apiKey: key}, Previews: t.defect != sharesVariables}
	if err := t.call("POST /skein/stacks/{id}/variables", "shop", change, nil); err != nil {
		return err
	}
	var opened preview.Preview
	if err := t.call("POST /skein/previews/{id}/open", previewStack, preview.Request{}, &opened); err != nil {
		return err
	}
	files := t.readCheckout(previewStack, withoutEnvFile, "good:0")
	files.Services[0].Spec.Labels["skein.routes"] = opened.HostFor("shop.example")
	files.Services[0].Spec.TaskTemplate.ContainerSpec.Mounts = nil
	files.Services[0].Spec = *protection.Without(&files.Services[0].Spec)
	files.Secrets[0].Data = []byte("secret-for-previews")
	return t.deployProject(previewStack, files)
}

// deployMaskingHook sends production the hook that is meant for previews.
func (t *team) deployMaskingHook() error {
	hook := swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: crashes}}}
	hook.Name = "shop_mask"
	hook.Labels = map[string]string{api.StackLabel: "shop", project.LabelHook: project.HookMask}
	if t.defect == masksProduction {
		hook.Labels[project.LabelHook] = project.HookBefore
	}
	files := t.readCheckout("shop", withEnvFile, "good:0")
	files.Services = append(files.Services, project.Service{Spec: hook})
	return t.deployProject("shop", files)
}

// removeAndInstall asks for the end of the route, and every other time for that of the secret, as "stack rm -v" does. The variables have
// to outlive the removal, and so has a rotation otherwise.
func (t *team) removeAndInstall() error {
	request := feature.Request{Ref: "shop"}
	purges := t.serial%2 == 0
	if purges {
		request.Query = url.Values{project.PurgeQuery: {"1"}}
	}
	if _, err := t.term.routes["DELETE /skein/stacks/{id}"](t.term.ctx, request); err != nil {
		return err
	}

	t.locked(func() {
		if purges {
			t.wishes[secretContent] = []*wish{{value: checkoutSecret}}
		}
		t.wishes[maintenance] = []*wish{{value: "off"}}
		t.removedCounts = append(t.removedCounts, t.wishes[replicaCount]...)
		t.policies = policies{file: t.policies.file}
		// The route is new, and open. An earlier password may return with a rollback or an unfinished deploy, which exposes nothing.
		t.wishes[routePassword] = append(slices.Clone(t.passwords), &wish{value: ""})
	})
	return t.install(withoutEnvFile)
}
