package diagnose

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/requestspb"
	"skein/manager/api/route"
	"skein/manager/api/site"
)

// This file finds WebSockets and event streams that have stayed on a few replicas, as after a scale-up.

const (
	// Streams are uneven if the fullest replica has unevenFactor times the mean, and unevenExcess more than the mean.
	unevenFactor = 1.5
	unevenExcess = 10

	maxShownCounts = 20
)

// areUneven takes the streams of each ready task.
func areUneven(counts []int) bool {
	if len(counts) < 2 {
		return false
	}

	// Both sides are multiplied by the number of tasks, since a rounded mean would decide the cases on the line.
	total := float64(sumOf(counts))
	ifAllWereFullest := float64(slices.Max(counts) * len(counts))
	return ifAllWereFullest >= unevenFactor*total && ifAllWereFullest >= total+float64(unevenExcess*len(counts))
}

func sumOf(counts []int) (total int) {
	for _, count := range counts {
		total += count
	}
	return total
}

// beginStreamCheck runs checkStreams beside the other checks, so that their waits for a dead node do not add up.
func (s *service) beginStreamCheck() (await func() []Finding) {
	found := make(chan []Finding, 1)
	go func() { found <- s.checkStreams() }()
	return func() []Finding { return <-found }
}

// checkStreams gives only advice. It is silent if the counts cannot be had, as for a caller who may not deploy the service.
func (s *service) checkStreams() []Finding {
	if len(route.OfSpec(&s.Spec)) == 0 || len(s.running) < 2 || s.isChangingVersion() {
		return nil
	}

	var streams requestspb.Streams
	if s.src.get(s.ctx, extraWait, endpoint.CountStreams.Path+"?service="+url.QueryEscape(s.ID), &streams) != nil {
		return nil
	}

	// A node that was not counted may hold any number of streams to the emptiest replicas.
	counts := slices.Sorted(maps.Values(streams.ByTask))
	if len(streams.Uncounted) > 0 || !areUneven(counts) {
		return nil
	}

	slices.Reverse(counts)
	mean := float64(sumOf(counts)) / float64(len(counts))
	const cause = "WebSockets and event streams are spread unevenly: the fullest replica has %d, and the mean is %.0f"
	f := advice("uneven-streams", s.levelStreams(streams.StartsFirst), cause, counts[0], mean)
	return about("service "+s.Spec.Name, f.With("open at each replica: "+listCounts(counts)))
}

// isChangingVersion reports whether an update, a rollback or a canary is unfinished. Those decide where streams go.
func (s *service) isChangingVersion() bool {
	switch orZero(s.UpdateStatus).State {
	case "", swarm.UpdateStateCompleted, swarm.UpdateStateRollbackCompleted:
		return slices.ContainsFunc(s.routes(), func(r route.Status) bool { return r.ServiceID == s.ID && r.Split != nil })
	}
	return true
}

// levelStreams proposes a restart only where each client that reconnects is free to take the emptiest replica, and finds a new one.
func (s *service) levelStreams(startsFirst bool) Fix {
	isSticky := slices.ContainsFunc(route.OfSpec(&s.Spec), func(r route.Route) bool { return r.Sticky })
	spansSites := s.spansSites()
	if startsFirst && !isSticky && !spansSites {
		return run("skein restart {}", s.Spec.Name).WithNote("That levels them, but every client has to reconnect. Without it, new ones go to the emptiest replicas.")
	}

	newOnes := "New ones go to the emptiest replicas"
	if spansSites {
		newOnes += " of the site at which they arrive"
	}
	if isSticky {
		newOnes += ", except those of sticky clients"
	}
	return Fix{}.WithNote("Open ones stay where they are. %s.", newOnes)
}

// spansSites reports whether some nodes prefer a part of the tasks: those of their own site.
func (s *service) spansSites() bool {
	siteOf := func(t api.Task) string { return s.byID[t.NodeID].Spec.Labels[site.Label] }
	return slices.ContainsFunc(s.running, func(t api.Task) bool { return siteOf(t) != siteOf(s.running[0]) })
}

// listCounts takes the largest count first. Of a long list it keeps both ends.
func listCounts(counts []int) string {
	var texts []string
	for _, count := range counts {
		texts = append(texts, strconv.Itoa(count))
	}

	if leftOut := len(texts) - maxShownCounts; leftOut > 1 {
		from := maxShownCounts / 2
		texts = slices.Replace(texts, from, from+leftOut, fmt.Sprintf("(%d more)", leftOut))
	}
	return strings.Join(texts, ", ")
}
