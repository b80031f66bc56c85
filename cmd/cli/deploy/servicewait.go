package deploy

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// serviceWait is the wait that service create, update, scale and rollback share.
type serviceWait struct {
	run     *run
	docker  command.Cli
	write   serviceWrite
	verdict project.ServiceVerdict // the latest
}

// awaitService shows the progress of a write until the managers have judged it. The last line calls the service by ref.
func (r *run) awaitService(docker command.Cli, write serviceWrite, ref string) error {
	w := &serviceWait{run: r, docker: docker, write: write}

	// The first request returns at once.
	err := w.ask("")
	if w.verdict.Stopping > 0 {
		r.announceRemovedTasks(write.name)
	}

	bars := startBars(r.cmd.Context(), docker, ref, r.quiet)
	defer bars.close()
	if r.getsNoVerdict(err) {
		return bars.decide()
	}

	for err == nil && !w.verdict.State.Done() {
		err = w.ask("&wait=1")
		bars.showWait(w.verdict.Waiting)
	}
	if err != nil {
		return err
	}

	if w.hasConverged() {
		bars.showSuccess(w.verdict, write.isJob)
	}
	bars.close()
	return w.report()
}

// hasConverged reports whether the service is known to run as the write has asked. A success alone does not say that.
func (w *serviceWait) hasConverged() bool {
	isInForce := !w.write.isSkipped && w.verdict.OvertakenBy == 0
	return isInForce && w.verdict.State == project.Succeeded && w.verdict.Unconfirmed == 0
}

// getsNoVerdict reports whether Docker's bars have to judge a write, after the first request for its verdict has ended with err. They are
// also the ones to report a service that is gone.
func (r *run) getsNoVerdict(err error) bool {
	return errdefs.IsPermissionDenied(err) || errdefs.IsNotFound(err) || r.DaemonIsTooOld()
}

func (w *serviceWait) ask(moreQuery string) error {
	var verdict project.ServiceVerdict
	if err := w.run.persist(http.MethodGet, w.write.verdictPath()+moreQuery, nil, &verdict); err != nil {
		return err
	}
	w.verdict = verdict
	return nil
}

func (w *serviceWait) askUntilDone() error {
	for {
		if err := w.ask("&wait=1"); err != nil || w.verdict.State.Done() {
			return err
		}
	}
}

// report prints the warnings of a final verdict, and returns the command's error.
func (w *serviceWait) report() error {
	name := w.write.name
	for _, text := range w.verdict.Warnings {
		w.run.warn([]string{"warning: " + printable.Line(text)})
	}
	if w.verdict.Unconfirmed > 0 {
		w.run.warnOfUnconfirmedEnd(name)
	}
	if w.verdict.State == project.Succeeded {
		return nil
	}

	subjects := map[project.ServiceChange]string{project.ServiceCreate: "Start", project.ServiceRollback: "Rollback", project.ServiceScale: "Scaling"}
	headline := fmt.Sprintf("%s of service %s %s", cmp.Or(subjects[w.write.kind], "Update"), name, w.verdict.State)
	return errors.Join(w.run.failure(headline, w.verdict.Verdict), w.adviceIfPaused())
}

// adviceIfPaused returns the ways out of a paused update, as the last lines of the command's error.
func (w *serviceWait) adviceIfPaused() error {
	// A job that has failed is shown as paused too, but its rollback would run the old version: an old migration, for example.
	if w.write.isJob {
		return nil
	}

	now, err := w.docker.Client().ServiceInspect(w.run.cmd.Context(), w.write.id, client.ServiceInspectOptions{})
	status := now.Service.UpdateStatus
	if err != nil || status == nil || status.State != swarm.UpdateStatePaused {
		return nil
	}

	advice := "the update is paused; to roll it back, run: skein service rollback " + w.write.name
	if w.verdict.Retryable {
		advice += "\nto try it again once the cause is gone, run: skein service update " + w.write.name
	}
	return errors.New(advice)
}

func (r *run) announceRemovedTasks(service string) {
	fmt.Fprintf(r.log(), "Waiting for the removed tasks of %s to end.\n", service)
}

func (r *run) warnOfUnconfirmedEnd(service string) {
	const text = `warning: removed tasks of %s may still run on nodes that are down, until those return: see "skein service ps %[1]s"`
	r.warn([]string{fmt.Sprintf(text, service)})
}
