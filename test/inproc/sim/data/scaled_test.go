// This file gives further replicas to a service that has written to an anonymous volume.

package data

import (
	"slices"
	"testing"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
)

const waitsWhenScaled = "the first of several replicas waits"

// scaleAnonymous ends a storage history. It comes last, so that the seeds which have failed keep their acts.
func (s *site) scaleAnonymous() {
	const replicas = 3
	service := anonymousKind.service
	if s.hasFailed() || s.deployed(service) == nil {
		return
	}
	time.Sleep(time.Minute) // A deploy that is still being judged could take the replicas or the name back.
	if s.settle() != nil || !volume.IsUnnamedName(s.subjectOf(service).names[0]) {
		return
	}
	s.succeeds(s.scaleTo(service, replicas))
	time.Sleep(10 * time.Second)

	sub := s.subjectOf(service)
	to := pick(s.people, s.machines...)
	s.draw([]act{
		{"restore when scaled", 1, func() error { return s.restoreOn(s.ctx, to, sub) }},
		{"move when scaled", 1, func() error { return s.moveScaled(sub, to, replicas) }},
		{"leader change", 1, s.changeLeader},
	})
	time.Sleep(30 * time.Second)

	dead := s.subjectOf(service).home
	dead.stop(true)
	time.Sleep(45 * time.Second)
	s.locked(func() {
		s.counts[waitsWhenScaled]++
		if running := len(s.running(service)); running != replicas-1 {
			s.violate(waitsWhenScaled, "%d of %d run without %s", running, replicas, dead.host)
		}
	})

	s.succeeds(s.scaleTo(service, 1))
	time.Sleep(5 * time.Second)
	dead.start()
	s.said(s.settle(), "scaled back")
}

func (s *site) moveScaled(sub subject, to *machine, replicas uint64) error {
	s.succeeds(s.scaleTo(sub.account.service, 0))
	time.Sleep(6 * time.Second)
	err := s.moveStopped(s.ctx, sub.names, sub.home, to)
	s.succeeds(s.scaleTo(sub.account.service, replicas))
	return err
}

func withUploads(replicas uint64) layoutService {
	return layoutService{replicas: replicas, mounts: []mount.Mount{volumeAt("", "/files")}}
}

func TestWhichReplicasWaitAfterScaling(t *testing.T) {
	autoscaled := withUploads(1)
	autoscaled.labels = map[string]string{"skein.autoscale.min": "4", "skein.autoscale.max": "5", "skein.autoscale.cpu": "0.5"}
	unwritten := withUploads(1)
	unwritten.unwritten = true

	for _, test := range []struct {
		name   string
		before layoutService
		scale  func(layoutRun)
		want   int // how many of four run without the first one's machine
	}{
		{"by hand", withUploads(1), func(r layoutRun) { r.scaleThrough(4) }, 3},
		{"by a deploy", withUploads(1), func(r layoutRun) { r.redeploy(withUploads(4)) }, 3},
		{"by the autoscaler", withUploads(1), func(r layoutRun) { r.redeploy(autoscaled) }, 3},
		{"stopped in between", withUploads(1), func(r layoutRun) { r.scaleThrough(0, 4) }, 3},
		{"single for a while", withUploads(4), func(r layoutRun) { r.scaleThrough(1, 4) }, 3},
		{"never single", withUploads(4), func(r layoutRun) { r.scaleThrough(0, 4) }, 4},
		{"unwritten", unwritten, func(r layoutRun) { r.scaleThrough(4) }, 4},
	} {
		t.Run(test.name, func(t *testing.T) {
			playLayout(t, layout{services: []layoutService{test.before}}, func(r layoutRun) {
				test.scale(r)
				if forecast := r.forecasts()["app_a"]; forecast.Survives != (test.want == 4) {
					t.Errorf("the forecast is %+v", forecast)
				}

				home, _ := r.firstReplica()
				home.stop(true)
				time.Sleep(4 * time.Minute)

				running := 0
				r.forEachContainer("app_a", func(*machine, []*stored) { running++ })
				if running != test.want {
					t.Errorf("%d replicas run, want %d", running, test.want)
				}
			})
		})
	}
}

func TestDeployWhileTheFirstReplicaWaits(t *testing.T) {
	// The first is within the grace period of a task with data, whose end the deploy awaits.
	for _, downFor := range []time.Duration{30 * time.Second, 4 * time.Minute} {
		t.Run(downFor.String(), func(t *testing.T) {
			playLayout(t, layout{services: []layoutService{withUploads(1)}}, func(r layoutRun) {
				home, written := r.firstReplica()
				next := withUploads(3)
				r.redeploy(next)

				home.stop(true)
				time.Sleep(downFor)
				next.image = "v2"
				r.redeploy(next)

				home.start()
				time.Sleep(time.Minute)
				if _, found := r.firstReplica(); !slices.Equal(found, written) {
					t.Error("the first replica does not run on its files")
				}
			})
		})
	}
}

func (r layoutRun) scaleThrough(counts ...uint64) {
	for _, replicas := range counts {
		r.check(r.changeService(r.services()[0], func(spec *swarm.ServiceSpec, _ *api.UpdateRequest) { spec.Mode.Replicated.Replicas = &replicas }))
		time.Sleep(30 * time.Second)
	}
}

// redeploy replaces app_a and so on. That must succeed, also with --strict.
func (r layoutRun) redeploy(next ...layoutService) (plan project.Plan) {
	file := projectOfLayout(next)
	r.check(r.call("POST /skein/stacks/{id}/plan", "app", file, &plan))
	unfit := 0
	for _, change := range plan.Changes {
		unfit -= change.AlreadyUnfit
		for _, tasks := range change.Tasks {
			if tasks.Unfit != "" {
				unfit += tasks.Count
			}
		}
	}
	if unfit > 0 || slices.ContainsFunc(plan.Notices, func(n project.PlanNotice) bool { return n.Refuses }) {
		r.t.Errorf("--strict refuses %+v", plan)
	}

	var deploy project.Deploy
	r.check(r.call("POST /skein/stacks/{id}/apply", "app", file, &deploy))
	time.Sleep(3 * time.Minute)
	r.check(r.call("GET /skein/deploys/{id}", deploy.ID, nil, &deploy))
	if deploy.State != project.Succeeded {
		r.t.Errorf("the deploy: %s", encode(deploy))
	}
	return plan
}

// firstReplica returns where the first replica of app_a runs, and what it finds in its mounts.
func (r layoutRun) firstReplica() (home *machine, found []*content) {
	r.locked(func() {
		for _, m := range r.machines {
			for _, c := range m.containers {
				if !c.running || c.service != "app_a" || c.slot != 1 {
					continue
				}
				home = m
				for _, name := range c.names {
					found = append(found, m.disk[name].files.content)
				}
			}
		}
	})
	return home, found
}
