package client

import (
	"slices"
	"time"

	"github.com/moby/buildkit/client"
)

// Brief is a mode of progress that shows nothing of a quick build in which no step prints, warns or fails. It shows others as "auto" does.
const Brief = "brief"

const quick = 5 * time.Second

// noteworthy waits until a build has news, and then returns all of its progress; nil if it ends without.
func noteworthy(status chan *client.SolveStatus) chan *client.SolveStatus {
	var held []*client.SolveStatus
	slow := time.After(quick)
	for news := false; !news; {
		select {
		case <-slow:
			news = true
		case s, open := <-status:
			if !open {
				return nil
			}
			held = append(held, s)
			news = len(s.Logs)+len(s.Warnings) > 0 || slices.ContainsFunc(s.Vertexes, func(v *client.Vertex) bool { return v.Error != "" })
		}
	}
	all := make(chan *client.SolveStatus)
	go func() {
		defer close(all)
		for _, s := range held {
			all <- s
		}
		for s := range status {
			all <- s
		}
	}()
	return all
}
