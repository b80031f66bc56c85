package deploy

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/runtime/backoff"
)

// keepPlace is how often a command that has its turn says that it is still there, as during its builds.
const keepPlace = 3 * time.Second

// place is that of a command among those that wait to deploy a stack.
type place struct {
	*run
	stack, key string
	since      time.Time
}

func (p place) path(more string) string {
	return fmt.Sprintf("%s?key=%s&waited=%dms%s", stackPath(p.stack, "turn"), p.key, time.Since(p.since).Milliseconds(), more)
}

// startInTurn starts a deploy of a stack and attaches to it. With --wait-turn, start is called when the turn has come, so it builds and
// plans on what the deploys before have left.
func (r *run) startInTurn(stack string, start func() (project.Deploy, error)) error {
	// Where files are read at once, the line that names them takes the context too.
	if r.readsFiles && r.waitTurn == 0 && r.log() != io.Discard {
		r.unnamedContext = r.ContextAmongSeveral(r.cmd)
	} else {
		r.nameContext(r.log())
	}

	var d project.Deploy
	err := r.whenInTurn(stack, func() (err error) {
		d, err = start()
		return err
	})
	if err != nil {
		r.nameSources(nil) // The error may have come before the files.
		return err
	}
	if r.started != nil {
		r.started()
	}
	return r.attach(d)
}

// whenInTurn calls start at once, or with --wait-turn when the deploys before are over.
func (r *run) whenInTurn(stack string, start func() error) error {
	switch {
	case r.waitTurn == 0:
		return start()
	case r.waitTurn < 0 || r.options.Supersede:
		return errors.New("--wait-turn needs a duration above 0, and cannot be used with --supersede")
	}
	return place{r, stack, rand.Text(), time.Now()}.inTurn(start)
}

// inTurn calls start at the command's turn, and again if a deploy that did not wait has got in between.
func (p place) inTurn(start func() error) error {
	var turn project.Turn
	err := p.read(http.MethodGet, p.path(""), nil, &turn)
	if err != nil {
		return err
	}
	defer func() { _ = p.Get(p.cmd, p.path("&leave"), nil) }() // or the place expires
	for {
		if turn, err = p.await(turn); err != nil {
			return err
		}
		before := turn.Latest
		err = p.holding(start)
		if !errdefs.IsConflict(err) || p.Get(p.cmd, p.path(""), &turn) != nil || turn.Latest == before {
			return err
		}
	}
}

// await returns when the turn has come.
func (p place) await(turn project.Turn) (project.Turn, error) {
	for said := ""; !turn.Come(); {
		what := fmt.Sprintf("%d before it in line", turn.Ahead)
		if turn.Busy {
			what = fmt.Sprintf("deploy %s is in progress, with %s", printable.Line(turn.Latest), what)
		}
		if time.Since(p.since) >= p.waitTurn {
			return turn, fmt.Errorf("stack %s: this deploy has not got its turn within %v: %s. Nothing was changed; give --wait-turn more time", p.stack, p.waitTurn, what)
		}
		if what != said && !p.quiet {
			fmt.Fprintf(p.cmd.ErrOrStderr(), "Waiting for its turn: %s.\n", what)
		}
		said, turn = what, project.Turn{}
		if err := p.persist(http.MethodGet, p.path("&wait"), nil, &turn); err != nil {
			return turn, err
		}
	}
	return turn, nil
}

// holding keeps the place while f runs.
func (p place) holding(f func() error) error {
	ctx, cancel := context.WithCancel(p.cmd.Context())
	var keeper sync.WaitGroup
	keeper.Go(func() {
		for backoff.Sleep(ctx, keepPlace) == nil {
			_ = p.Get(p.cmd, p.path(""), nil) // without its place the command may have to wait again
		}
	})
	defer keeper.Wait()
	defer cancel()
	return f()
}
