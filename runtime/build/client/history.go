package client

import (
	"context"
	"io"
	"slices"
	"time"

	control "github.com/moby/buildkit/api/services/control"
	"github.com/moby/buildkit/client"
	"github.com/moby/buildkit/util/progress/progressui"
	"golang.org/x/sync/errgroup"
)

// Record is a build that the daemon remembers.
type Record struct {
	ID, Image     string
	Started       time.Time
	Ended         time.Time `json:",omitzero"`
	Steps, Cached int32
	Error         string `json:",omitempty"`
}

// History lists running and past builds, the newest first.
func History(ctx context.Context, d Daemon) ([]Record, error) {
	c, err := connect(ctx, d, nil)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	events, err := c.ControlClient().ListenBuildHistory(ctx, &control.BuildHistoryRequest{EarlyExit: true})
	if err != nil {
		return nil, err
	}
	list := []Record{}
	for {
		e, err := events.Recv()
		if err == io.EOF {
			slices.SortFunc(list, func(a, b Record) int { return b.Started.Compare(a.Started) })
			return list, nil
		}
		if err != nil {
			return nil, err
		}
		list = append(list, recordOf(e.GetRecord()))
	}
}

func recordOf(b *control.BuildHistoryRecord) Record {
	r := Record{ID: b.GetRef(), Started: b.GetCreatedAt().AsTime(), Steps: b.GetNumTotalSteps(), Cached: b.GetNumCachedSteps(), Error: b.GetError().GetMessage()}
	if b.GetCompletedAt() != nil {
		r.Ended = b.CompletedAt.AsTime()
	}
	for _, e := range b.GetExporters() {
		if name := e.GetAttrs()["name"]; name != "" {
			r.Image = name
		}
	}
	return r
}

// Replay writes the plain progress of a build of the History, and follows it if it still runs.
func Replay(ctx context.Context, d Daemon, id string, screen io.Writer) error {
	display, err := progressui.NewDisplay(screen, progressui.PlainMode)
	if err != nil {
		return err
	}
	c, err := connect(ctx, d, nil)
	if err != nil {
		return err
	}
	defer c.Close()
	stream, err := c.ControlClient().Status(ctx, &control.StatusRequest{Ref: id})
	if err != nil {
		return err
	}
	status := make(chan *client.SolveStatus)
	var g errgroup.Group
	g.Go(func() error {
		defer close(status)
		for {
			s, err := stream.Recv()
			if err == io.EOF {
				return nil
			}
			if err != nil {
				return err
			}
			status <- client.NewSolveStatus(s)
		}
	})
	g.Go(func() error {
		_, err := display.UpdateFrom(context.WithoutCancel(ctx), status) // until status is closed
		return err
	})
	return g.Wait()
}
