package deploy

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"
	docker "github.com/moby/moby/client"

	composefile "skein/cmd/cli/stack"
	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/api/variables"
	"skein/manager/feature"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// These tests have the real client deploy to the real managers, from the folders of several people.

// The app has one credential of each kind, by the name that --allow takes.
const (
	keyOfVariable = "STRIPE_KEY"
	keyOfEnvFile  = "MAIL_TOKEN"
	keyOfSecret   = "shop_key"

	teamFile = `services:
  web:
    image: %s
    environment: {STRIPE_KEY: "${STRIPE_KEY:-change-me}"}
    env_file: app.env
    secrets: [key]
secrets: {key: {file: key.txt}}`
)

var teamKeys = []string{keyOfVariable, keyOfEnvFile, keyOfSecret}

// keyHolder is a laptop or CI, with the values that its files or its vault have.
type keyHolder struct {
	user   string
	folder string // CI gets a new one for each job
	values map[string]string
	// hasDeployed has the keys that were live with this holder's value after one of its deploys.
	hasDeployed map[string]bool
}

type keyTeam struct {
	*cluster
	serial int
}

func (k *keyTeam) next(prefix string) string {
	k.serial++
	return fmt.Sprint(prefix, k.serial)
}

func (k *keyTeam) newKey() string { return k.next("sk_live_9Xq4Tz7Lm2") }

func (k *keyTeam) newHolder(user string, values map[string]string) *keyHolder {
	return &keyHolder{user: user, folder: k.TempDir(), values: maps.Clone(values), hasDeployed: map[string]bool{}}
}

// found has Ann deploy the app, and CI deploy it with the same values.
func (k *keyTeam) found() (ann, ci *keyHolder) {
	first := map[string]string{keyOfVariable: k.newKey(), keyOfEnvFile: k.newKey(), keyOfSecret: k.newKey()}
	ann, ci = k.newHolder("ann", first), k.newHolder("ci", first)
	k.passes(ann)
	k.passes(ci)
	return ann, ci
}

func (k *keyTeam) callAs(user, route, ref string, body, answer any) error {
	ref, raw, _ := strings.Cut(ref, "?")
	query, _ := url.ParseQuery(raw)
	got, err := k.routes[route](k.Context(), feature.Request{Ref: ref, Query: query, Body: ledger.Encode(body), Author: api.Author{User: user}})
	if err != nil {
		return err
	}
	return json.Unmarshal(ledger.Encode(got), answer)
}

// prepare reads a holder's folder, and returns the function that sends the deploy. That returns the names at stake if the gate refuses.
func (k *keyTeam) prepare(h *keyHolder, image string, allow ...string) func() (project.State, []string, error) {
	files := map[string]string{"compose.yaml": fmt.Sprintf(teamFile, image)}
	if value, has := h.values[keyOfSecret]; has {
		files["key.txt"] = value
	}
	if value, has := h.values[keyOfEnvFile]; has {
		files["app.env"] = keyOfEnvFile + "=" + value
	}

	var env []string
	if value, has := h.values[keyOfVariable]; h.user == "ci" {
		h.folder = k.TempDir()
		env = []string{"CI=true", keyOfVariable + "=" + value}
	} else if has {
		files[".env"] = keyOfVariable + "=" + value
	}
	for name, text := range files {
		k.must(nil, os.WriteFile(filepath.Join(h.folder, name), []byte(text), 0o600))
	}

	source, err := composefile.Open(composefile.Input{Files: []string{filepath.Join(h.folder, "compose.yaml")}, Env: env})
	k.must(nil, err)
	deployment, err := composefile.Prepare(k.Context(), terminalOfTeam{store: k.store}, source, composefile.Options{
		Name: "shop", ResolveImage: "never", Prune: true, Quiet: true, Strict: true, ComposeFirst: true, Allow: allow,
		Check: func(project.Check) (project.Refusals, error) { return project.Refusals{}, nil },
		Record: func() (record *project.Record, _ error) {
			err := k.callAs(h.user, "GET /skein/stacks/{id}/record", "shop?"+redact.Query, nil, &record)
			return record, err
		},
	})
	k.must(nil, err)
	file, err := deployment.Project(k.Context())
	k.must(nil, err)
	ref := "shop?" + deployment.Review(k.Context(), file, allow).Query()

	return func() (_ project.State, atStake []string, _ error) {
		var plan project.Plan
		if err := k.callAs(h.user, post+"plan", ref, file, &plan); err != nil {
			return "", nil, err
		}
		for _, notice := range plan.Notices {
			if notice.Refuses {
				atStake = append(atStake, notice.Allow)
			}
		}
		if len(atStake) > 0 {
			return "", atStake, nil
		}

		var started project.Deploy
		k.must(nil, k.callAs(h.user, post+"apply", ref, file, &started))
		if image == "crash" {
			return k.await(started, project.RolledBack).State, nil, nil
		}

		k.await(started, project.Succeeded)
		for key, live := range k.live() {
			h.hasDeployed[key] = h.hasDeployed[key] || h.values[key] == live
		}
		return project.Succeeded, nil, nil
	}
}

// release deploys new code, and returns the names that the gate has refused.
func (k *keyTeam) release(h *keyHolder, allow ...string) []string {
	k.Helper()
	_, atStake, err := k.prepare(h, k.next("v"), allow...)()
	k.must(nil, err)
	return atStake
}

func (k *keyTeam) passes(h *keyHolder, allow ...string) {
	k.Helper()
	if atStake := k.release(h, allow...); len(atStake) > 0 {
		k.Fatalf("%s is refused for %v", h.user, atStake)
	}
}

func (k *keyTeam) live() map[string]string {
	live := variables.EnvironmentOf(k.service("web").Spec)
	k.store.View(func(tx store.ReadTx) {
		secret, err := tx.FindDependency(store.KindSecret, keyOfSecret)
		k.must(nil, err)
		live[keyOfSecret] = string(secret.Data)
	})
	return live
}

func (k *keyTeam) runs(want map[string]string) {
	k.Helper()
	if live := k.live(); !maps.Equal(live, want) {
		k.Fatalf("production has %v, want %v", live, want)
	}
}

func (k *keyTeam) storeKey(value string) {
	change := project.VariableChange{Set: map[string]string{keyOfVariable: value}, Explicit: true}
	k.await(*ask[project.VariableOutcome](k.cluster, post+"variables", "shop", change).Deploy, project.Succeeded)
}

type terminalOfTeam struct {
	silentTerminal
	store *store.Store
}

func (t terminalOfTeam) Client() docker.APIClient { return daemonOfTeam{store: t.store} }

type daemonOfTeam struct {
	daemonOfManual
	store *store.Store
}

func (d daemonOfTeam) ServiceList(context.Context, docker.ServiceListOptions) (list docker.ServiceListResult, _ error) {
	err := d.store.View(func(tx store.ReadTx) {
		for _, svc := range tx.Services() {
			list.Items = append(list.Items, swarm.Service{ID: svc.Id, Spec: *ledger.Clone(svc.Spec)})
		}
	})
	return list, err
}

// keyHistory is a random history with what its people expect of production.
type keyHistory struct {
	*keyTeam
	random   *rand.Rand
	holders  []*keyHolder
	want     map[string]string
	isStored bool
	// ofSecret has last rotated the secret.
	ofSecret *keyHolder
}

// TestKeysUnderRandomHistories wants that no outdated file replaces a credential, and that no rotation is lost.
func TestKeysUnderRandomHistories(t *testing.T) {
	seeds := uint64(6)
	if testing.Short() {
		seeds = 1
	}

	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				h := &keyHistory{keyTeam: &keyTeam{cluster: c}, random: rand.New(rand.NewPCG(seed, 0))}
				ann, ci := h.found()
				h.want = h.live()
				h.ofSecret = ann
				h.holders = []*keyHolder{ann, h.newHolder("bob", h.want), ci}

				steps := []func(*keyHolder){h.rotate, h.rotate, h.deployAsItIs, h.deployAsItIs, h.copyLiveKeys, h.clone, h.rollBack, h.setKey}
				for range 20 {
					step, holder := h.random.IntN(len(steps)), h.holders[h.random.IntN(len(h.holders))]
					t.Logf("step %d by %s", step, holder.user)
					steps[step](holder)
					h.runs(h.want)
				}
			})
		})
	}
}

// deployAsItIs may be refused only for a key that the holder has copied, and has not deployed before somebody replaced it.
func (h *keyHistory) deployAsItIs(holder *keyHolder) {
	for _, key := range h.release(holder) {
		if holder.values[key] == h.want[key] {
			h.Fatalf("refused for %s, which is unchanged", key)
		}
		holder.values[key] = h.want[key]
	}
}

// rotate sometimes comes too early: the first release with the new key crashes.
func (h *keyHistory) rotate(holder *keyHolder) {
	h.deployAsItIs(holder)
	key := teamKeys[h.random.IntN(len(teamKeys))]
	if key == keyOfVariable && h.isStored && (holder.user != "ci" || !holder.hasDeployed[key]) {
		return // The stored value wins.
	}
	holder.values[key] = h.newKey()

	var allow []string
	if !holder.hasDeployed[key] {
		if atStake := h.release(holder); !slices.Equal(atStake, []string{key}) {
			h.Fatalf("a source that has never had %s is refused for %v", key, atStake)
		}
		allow = []string{key}
	}
	if h.random.IntN(3) == 0 {
		if state, atStake, err := h.prepare(holder, "crash", allow...)(); state != project.RolledBack {
			h.Fatalf("the bad release is %q, for %v: %v", state, atStake, err)
		}
		h.runs(h.want)
	}

	h.passes(holder, allow...)
	h.want[key] = holder.values[key]
	if key == keyOfSecret {
		h.ofSecret = holder
	}
}

// copyLiveKeys leaves a laptop's next deploy for later. A change of the vault runs the pipeline.
func (h *keyHistory) copyLiveKeys(holder *keyHolder) {
	holder.values = maps.Clone(h.want)
	if holder.user == "ci" {
		h.passes(holder)
	}
}

// clone deploys from a new folder: first without any key, and then with one for development.
func (h *keyHistory) clone(*keyHolder) {
	clone := h.newHolder("bob", map[string]string{})
	h.passes(clone)

	key := teamKeys[h.random.IntN(len(teamKeys))]
	clone.values[key] = h.next("sk_test_4Hn8Wc3Vb6")
	h.release(clone)
}

// rollBack returns to other code, so the keys of variables stay. The file of a secret goes back with its deploy,
// and comes again with the next one.
func (h *keyHistory) rollBack(*keyHolder) {
	h.await(ask[project.Deploy](h.cluster, post+"rollback", "shop", project.Rollback{To: h.earlierRelease()}), project.Succeeded)

	rolledBack := maps.Clone(h.want)
	rolledBack[keyOfSecret] = h.live()[keyOfSecret]
	h.runs(rolledBack)

	if h.release(h.ofSecret) != nil {
		h.deployAsItIs(h.ofSecret)
		h.passes(h.ofSecret)
	}
}

// earlierRelease returns the newest good revision with other code.
func (h *keyHistory) earlierRelease() (revision uint64) {
	image := h.service("web").Spec.TaskTemplate.ContainerSpec.Image
	h.store.View(func(tx store.ReadTx) {
		for _, point := range ledger.ReturnPoints(tx, "shop") {
			if point.IsGood() && point.Stored.Services["shop_web"].Spec.TaskTemplate.ContainerSpec.Image != image {
				revision = point.Revision
				return
			}
		}
	})
	return revision
}

func (h *keyHistory) setKey(*keyHolder) {
	h.want[keyOfVariable] = h.newKey()
	h.storeKey(h.want[keyOfVariable])
	h.isStored = true
}

func TestARotationDuringTheBuildsOfAnotherDeployStays(t *testing.T) {
	for _, key := range teamKeys {
		t.Run(key, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				k := &keyTeam{cluster: c}
				ann, ci := k.found()

				send := k.prepare(ann, "hotfix")
				ci.values[key] = k.newKey()
				k.passes(ci)

				_, _, err := send()
				if isJudgedByClient := key != keyOfSecret; isJudgedByClient != (err != nil) {
					t.Errorf("got the error %v", err)
				}
				k.runs(ci.values)
			})
		})
	}
}

func TestAStoredKeyThatCIHasRotatedStaysForLaptops(t *testing.T) {
	inCluster(t, func(c *cluster) {
		k := &keyTeam{cluster: c}
		ann, ci := k.found()
		k.storeKey(k.newKey())

		ci.values[keyOfVariable] = k.newKey()
		k.passes(ci)
		k.passes(ann)
		k.runs(ci.values)
	})
}

func TestAnOutdatedFileIsAppliedOnRequest(t *testing.T) {
	for _, key := range teamKeys {
		t.Run(key, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				k := &keyTeam{cluster: c}
				ann, ci := k.found()
				ci.values[key] = k.newKey()
				k.passes(ci)

				k.passes(ann, key)
				k.runs(ann.values)
			})
		})
	}
}

func TestWhatBecomesOfASecretsFile(t *testing.T) {
	remove := func(k *keyTeam) { k.must(k.call("DELETE /skein/stacks/{id}", "shop", nil)) }
	for _, test := range []struct {
		name      string
		before    func(*keyTeam)
		content   string // of Ann's file; "old" is what she has deployed before CI's rotation
		isForeign bool   // She deploys from a new folder.
		isRefused bool
	}{
		{name: "a line end", content: "\n", isRefused: true},
		{name: "no byte", content: ""},
		{name: "outdated, after a removal", before: remove, content: "old"},
		{name: "for development, after a removal", before: remove, content: "dev", isForeign: true, isRefused: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				k := &keyTeam{cluster: c}
				ann, ci := k.found()
				ci.values[keyOfSecret] = k.newKey()
				k.passes(ci)
				if test.before != nil {
					test.before(k)
				}
				if test.isForeign {
					ann = k.newHolder("ann", ann.values)
				}
				if test.content != "old" {
					ann.values[keyOfSecret] = test.content
				}

				if atStake := k.release(ann); (len(atStake) > 0) != test.isRefused {
					t.Fatalf("refused for %v", atStake)
				}
				if !test.isRefused {
					k.runs(ci.values)
				}
			})
		})
	}
}

func TestOnlyARecordWithCredentialsHasDigests(t *testing.T) {
	inCluster(t, func(c *cluster) {
		k := &keyTeam{cluster: c}
		k.found()

		for query, want := range map[string]bool{"": false, redact.Query: true} {
			record := ask[project.Record](c, "GET /skein/stacks/{id}/record", "shop?"+query, nil)
			if hasDigests := len(record.Source.Memory.Sources) > 0; hasDigests != want {
				t.Errorf("with the query %q, the memory is %v", query, record.Source.Memory)
			}
		}
	})
}
