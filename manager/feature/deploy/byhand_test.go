package deploy

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/rollout"
	"skein/manager/api/route"
	"skein/manager/control"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/feature/updates"
	"skein/manager/store"
	"skein/manager/store/updatestate"
)

// This file tests the updates that no plan has made: service update, and docker stack deploy.

var askedToPause = with(`"Labels":{%q:"true"}`, rollout.LabelPauses)

func keyIs(value string) option {
	return func(s *project.Service) { s.Spec.TaskTemplate.ContainerSpec.Env = []string{"KEY=" + value} }
}

func (s keyedSite) wantKey(want string) {
	s.Helper()
	if got := s.service(s.user).Spec.TaskTemplate.ContainerSpec.Env[0]; got != "KEY="+want {
		s.Errorf("the service has %s, want %s", got, want)
	}
}

func TestUpdateByHandIsJudgedByAnswers(t *testing.T) {
	label := with(`"Labels":{"note":"mine"}`)
	frozen := with(`"Labels":{%q:"on"}`, api.LabelFreeze)
	stopFirst := with(`"UpdateConfig":{"Order":"stop-first"}`)

	for _, test := range []struct {
		name      string
		key       string
		inFile    []option
		byHand    []option
		meanwhile func(keyedSite)
		want      project.State
		wantKey   string
	}{
		{name: "good", key: "new", want: project.Succeeded, wantKey: "new"},
		{name: "good, replicas", key: "new", inFile: []option{replicas(4)}, want: project.Succeeded, wantKey: "new"},
		{name: "bad", key: "wrong", want: project.RolledBack, wantKey: "old"},
		{name: "bad, replicas", key: "wrong", inFile: []option{replicas(4)}, want: project.RolledBack, wantKey: "old"},
		{name: "bad, stop-first", key: "wrong", inFile: []option{stopFirst}, want: project.RolledBack, wantKey: "old"},
		{name: "the file says pause", key: "wrong", inFile: []option{onFailure("pause")}, want: project.Failed, wantKey: "wrong"},
		{name: "the file says continue", key: "wrong", inFile: []option{onFailure("continue")}, want: project.Failed, wantKey: "wrong"},
		{name: "the command says pause", key: "wrong", byHand: []option{askedToPause}, want: project.Failed, wantKey: "wrong"},
		{name: "frozen", key: "wrong", byHand: []option{frozen}, want: project.Failed, wantKey: "wrong"},
		{name: "not compared", key: "wrong", byHand: []option{noComparison}, want: project.Succeeded, wantKey: "wrong"},
		{name: "a label", key: "wrong", meanwhile: func(s keyedSite) { s.editService(s.user, label) }, want: project.RolledBack, wantKey: "old"},
		{name: "a restart", key: "wrong", meanwhile: func(s keyedSite) { s.forceUpdate(s.user) }, want: project.RolledBack, wantKey: "old"},
		{name: "a new leader", key: "wrong", meanwhile: func(s keyedSite) { s.changeLeader(time.Minute) }, want: project.RolledBack, wantKey: "old"},
		{name: "a rotation only pauses", key: "wrong", meanwhile: func(s keyedSite) { s.rotateTo("new") }, want: project.Failed, wantKey: "wrong"},
		{name: "corrected", key: "wrong", meanwhile: func(s keyedSite) { s.editService(s.user, keyIs("new")) }, want: project.Succeeded, wantKey: "new"},
		{name: "spoilt", key: "new", meanwhile: func(s keyedSite) { s.editService(s.user, keyIs("wrong")) }, want: project.RolledBack, wantKey: "old"},
	} {
		routedAndBehindAFront(t, test.name, func(p *proxies, front bool) {
			s := p.establishKeyed(front, test.inFile...)
			s.editService(s.user, append(test.byHand, keyIs(test.key))...)
			if test.meanwhile != nil {
				time.Sleep(3 * time.Second)
				test.meanwhile(s)
			}

			v := s.wantVerdict(test.want)
			if v.Cause != nil && !strings.Contains(v.Cause.Message, "--label-add skein.compare-answers=off") {
				p.Errorf("the cause names no way through: %s", v.Cause.Message)
			}
			s.wantKey(test.wantKey)

			if test.want != project.Failed {
				time.Sleep(70 * time.Second)
				s.wantNothingHeld()
			}
		})
	}
}

func TestWhichCrashingUpdatesByHandAreRolledBack(t *testing.T) {
	database := with(`"TaskTemplate":{"ContainerSpec":{"Image":"postgres:17","Mounts":[{"Type":"volume","Source":"pg","Target":"/var/lib/postgresql/data"}]}}`)
	dropsSecret := func(s *project.Service) { s.Spec.TaskTemplate.ContainerSpec.Secrets = nil }
	crashes := func(s *project.Service) { s.Spec.TaskTemplate.ContainerSpec.Image = "crash" }

	for _, test := range []struct {
		name    string
		inFile  []option
		byHand  []option
		hasFile bool
		want    swarm.UpdateState
	}{
		{name: "from a file", hasFile: true, want: swarm.UpdateStateRollbackCompleted},
		{name: "without a file", want: swarm.UpdateStatePaused},
		{name: "a database", hasFile: true, inFile: []option{database}, want: swarm.UpdateStatePaused},
		{name: "it keeps its secret", hasFile: true, inFile: []option{usesKey}, want: swarm.UpdateStateRollbackCompleted},
		{name: "it drops its secret", hasFile: true, inFile: []option{usesKey}, byHand: []option{dropsSecret}, want: swarm.UpdateStatePaused},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				worker := app("worker", "v1", append(test.inFile, onFailure(""))...)
				if test.hasFile {
					c.deploy(withSecret(shop(worker), "old"), project.Succeeded)
				} else {
					c.send(worker)
				}
				time.Sleep(time.Minute)

				c.editService("worker", append(test.byHand, crashes)...)
				time.Sleep(time.Minute)
				if got := c.service("worker").UpdateStatus; got.GetState() != string(test.want) {
					c.Errorf("got %v, want %s", got, test.want)
				}

				c.must(c.control.RemoveService(c.Context(), &api.RemoveRequest{Ref: "shop_worker"}))
				time.Sleep(time.Minute)
				c.store.View(func(tx store.ReadTx) {
					if left := updatestate.Services(tx, updatestate.Rules.HasNotes); len(left) > 0 {
						c.Errorf("notes are left for %v", left)
					}
				})
			})
		})
	}
}

func TestUpdatesByHandSideBySide(t *testing.T) {
	site := func(p *proxies, options ...option) keyedSite {
		s := p.establishKeyed(false, append(options, replicas(3))...)
		s.project.Services = append(s.project.Services, app("worker", "v1", onFailure("")))
		p.deploy(s.project, project.Succeeded)
		time.Sleep(20 * time.Second)
		return s
	}
	worker := func(s keyedSite) keyedSite {
		s.user = "worker"
		return s
	}

	atEachRate(t, "only the bad one goes back", func(p *proxies) {
		s := site(p)
		s.editService("web", keyIs("wrong"))
		time.Sleep(2 * time.Second)
		s.updateImage("worker", "v2")

		s.wantVerdict(project.RolledBack)
		worker(s).wantVerdict(project.Succeeded)
		s.wantServed("old")
		s.wantNothingHeld()
	})

	atEachRate(t, "a paused one stays out of rotation", func(p *proxies) {
		s := site(p, onFailure("pause"))
		s.editService("web", keyIs("wrong"))
		s.wantVerdict(project.Failed)

		s.updateImage("worker", "v2")
		worker(s).wantVerdict(project.Succeeded)
		s.wantServed("old")
	})

	deployWorker := func(s keyedSite, key string) project.Deploy {
		keyIs(key)(&s.project.Services[0])
		s.project.Services[1].Spec.TaskTemplate.ContainerSpec.Image = "v2"
		return s.apply(s.project)
	}

	atEachRate(t, "during a deploy of another service", func(p *proxies) {
		s := site(p)
		d := deployWorker(s, "old")
		time.Sleep(2 * time.Second)
		s.editService("web", keyIs("wrong"))

		s.await(d, project.Succeeded)
		s.wantVerdict(project.RolledBack)
		s.wantServed("old")
		s.wantNothingHeld()
	})

	for key, want := range map[string]project.State{"wrong": project.Failed, "new": project.Succeeded} {
		atEachRate(t, "a deploy follows that has the same key, "+key, func(p *proxies) {
			s := site(p)
			s.editService("web", keyIs(key))
			time.Sleep(2 * time.Second)

			s.await(deployWorker(s, key), want)
			s.wantServed("old") // the content of the secret, unless the variable is wrong
			s.wantKey(strings.Replace(key, "wrong", "old", 1))
			s.wantNothingHeld()
		})
	}

	atEachRate(t, "during a deploy of the same service", func(p *proxies) {
		s := site(p)
		s.project.Services[0].Spec.TaskTemplate.ContainerSpec.Env = []string{"KEY=new"}
		d := s.apply(s.project)
		time.Sleep(2 * time.Second)
		s.editService("web", keyIs("wrong"))

		s.await(d, project.Failed)
		s.wantVerdict(project.RolledBack)
		s.wantServed("old")
		s.wantNothingHeld()
	})
}

// stackDeploy sends services as docker stack deploy does.
func (c *cluster) stackDeploy(services ...project.Service) project.Deploy {
	key := api.NewID()
	for _, s := range services {
		c.must(c.call(project.RouteNotice, "shop", project.Notice{Key: key, Pending: true, Service: s.Spec.Name}))
		have := c.service(strings.TrimPrefix(s.Spec.Name, "shop_"))
		c.must(c.control.UpdateService(c.Context(), &api.UpdateRequest{Ref: have.Id, Version: have.Meta.Version, SpecJson: ledger.Encode(s.Spec), FromFile: true}))
		c.must(c.call(project.RouteNotice, "shop", project.Notice{Key: key}))
	}
	return project.Deploy{ID: ask[project.Stack](c, "GET /skein/stacks/{id}", "shop", nil).Latest}
}

// dockerProgress ends as the progress display of Docker's client does, and reports whether that says "converged".
func (c *cluster) dockerProgress(name string, replicas int) (converged bool, _ error) {
	filters := map[string]*api.StringList{"service": {Values: []string{"shop_" + name}}, "_up-to-date": {Values: []string{"true"}}}

	// The cluster's own server has an observer that reads the store, which it must not do inside a list.
	server := control.New(control.Config{Store: c.store, Managers: plan.Alone{}})
	server.SetJudge(updates.New(c.store, answers.Source{}))

	var since time.Time
	for ; ; time.Sleep(200 * time.Millisecond) {
		switch status := c.service(name).UpdateStatus; {
		case status.GetState() == string(swarm.UpdateStateCompleted) && since.IsZero():
			return false, nil
		case status.GetState() == string(swarm.UpdateStatePaused):
			return false, errors.New(status.Message)
		case !since.IsZero() && time.Since(since) >= 5*time.Second:
			return true, nil
		}

		list, err := server.ListTasks(c.Context(), &api.ListRequest{Filters: filters})
		if err != nil {
			return false, err
		}

		running := 0
		for _, encoded := range list.Json {
			var task swarm.Task
			c.must(nil, json.Unmarshal(encoded, &task))
			if task.Status.State == swarm.TaskStateRunning && task.DesiredState == swarm.TaskStateRunning {
				running++
			}
		}

		if running < replicas {
			since = time.Time{}
		} else if since.IsZero() {
			since = time.Now()
		}
	}
}

func TestDockersClientGetsTheVerdict(t *testing.T) {
	commands := map[string]func(keyedSite, project.Service){
		"service update": func(s keyedSite, next project.Service) { s.send(next) },
		"stack deploy":   func(s keyedSite, next project.Service) { s.stackDeploy(next) },
	}

	for name, command := range commands {
		for key, wantKey := range map[string]string{"new": "new", "wrong": "old"} {
			routedAndBehindAFront(t, name+", "+key, func(p *proxies, front bool) {
				s := p.establishKeyed(front)
				if front {
					p.locked(func() { p.pools = map[poolKey]*pool{} })
				}

				next := project.Service{Spec: *ledger.Clone(s.service(s.user).Spec)}
				keyIs(key)(&next)
				command(s, next)

				converged, err := s.dockerProgress(s.user, 1)
				if isGood := key == wantKey; converged != isGood || (err == nil) != isGood {
					p.Errorf("converged: %t, error: %v", converged, err)
				}
				wayThrough := map[string]string{"service update": "--label-add", "stack deploy": "deploy.labels"}[name]
				if err != nil && !strings.Contains(err.Error(), wayThrough) {
					p.Errorf("want %s in the advice: %v", wayThrough, err)
				}
				s.wantKey(wantKey)

				// The next command of a script does not meet that rollback.
				if _, err := s.dockerProgress(s.user, 1); err != nil {
					p.Error(err)
				}
				time.Sleep(70 * time.Second)
				s.wantNothingHeld()
			})
		}
	}
}

func TestAChangeOfOnlyRoutesIsNotJudged(t *testing.T) {
	withProxies(t, 5, func(p *proxies) {
		s := p.establishKeyed(false)
		next := project.Service{Spec: *ledger.Clone(s.service("web").Spec)}
		next.Spec.Labels[route.Key(0, "maintenance")] = "on"

		d := s.stackDeploy(next)
		p.locked(func() { p.respond = always(serverError.status) })
		s.await(d, project.Succeeded)
	})
}

func TestRotationIsJudgedBehindAPool(t *testing.T) {
	atEachRate(t, "", func(p *proxies) {
		s := p.establishKeyed(true)
		p.locked(func() { p.pools = map[poolKey]*pool{} })
		time.Sleep(10 * time.Second)

		s.rotateTo("wrong")
		s.wantVerdict(project.Failed)
	})
}
