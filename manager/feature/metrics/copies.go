// This file keeps a copy of the history in the memory of each follower, for when it leads. In the Raft log it would make an idle
// cluster write to its disks.

package metrics

import (
	"context"
	"encoding/json"
	"time"

	"skein/manager/api"
	"skein/manager/api/series"
	"skein/manager/feature"
	"skein/runtime/backoff"
)

const (
	// routeCopy takes a time, and answers with all series and their later points. No HTTP request has this pattern.
	routeCopy = "copy of the history"
	// firstCopy is short, since in an upgrade the leader goes soon after this manager has started.
	firstCopy = 2 * time.Second
)

// past is the history that the next round goes on with.
func (h *History) past() *round {
	if r := h.latest.Load(); !r.time.IsZero() {
		return r
	}
	return h.copied.Load()
}

func (h *History) answerCopy(_ context.Context, req feature.Request) (any, error) {
	var after time.Time
	if err := req.Decode(&after); err != nil {
		return nil, err
	}
	r := h.past()
	var list []series.Series
	for k := range r.objects {
		if k.kind != series.Task && len(list) < maxPoints {
			list = append(list, series.Series{Kind: k.kind, ID: k.id})
		}
	}
	for i, s := range list {
		list[i].Points = window(r.objects[key{s.Kind, s.ID}].points, after.Add(1), maxPoints/len(list))
	}
	return list, nil
}

// Follow copies the leader's history until ctx is done.
func (h *History) Follow(ctx context.Context, leader api.FeaturesClient) {
	for pause := firstCopy; backoff.Sleep(ctx, pause) == nil; pause = min(2*pause, minInterval) {
		if h.latest.Load().time.IsZero() { // else this manager leads
			h.copyFrom(ctx, leader)
		}
	}
}

// copyFrom keeps what it has if there is no leader, or one that has measured nothing yet.
func (h *History) copyFrom(ctx context.Context, leader api.FeaturesClient) {
	ctx, cancel := context.WithTimeout(ctx, roundWait)
	defer cancel()
	old, r := h.copied.Load(), newRound()
	after, _ := json.Marshal(old.time) // plain data
	reply, err := leader.Read(ctx, &api.FeatureRequest{Route: routeCopy, Body: after})
	var list []series.Series
	if err != nil || json.Unmarshal(reply.Json, &list) != nil || len(list) == 0 {
		return
	}
	r.time = old.time
	for _, s := range list {
		o := r.add(series.Series{Kind: s.Kind, ID: s.ID})
		if before := old.objects[key{s.Kind, s.ID}]; before != nil {
			o.points = before.points
		}
		for _, p := range s.Points {
			span := firstRate
			if n := len(o.points); n > 0 {
				span = p.Time.Sub(o.points[n-1].Time)
			}
			o.points, r.time = extend(o.points, point{p, span}), p.Time // all series end with the same round
		}
	}
	h.copied.CompareAndSwap(old, r)
}
