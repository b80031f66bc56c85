package main

import (
	"context"
	"io"
	"sync"
	"time"

	"skein/test/lib/overload"
)

const (
	slowUploads = 10
	// An upload of 4 MB takes 40 s, which is longer than gunicorn lets a worker wait.
	slowChunks     = 400
	slowChunkSize  = 10_000
	slowChunkEvery = 100 * time.Millisecond
)

func (b *bench) overloadUploads(ctx context.Context) error {
	var cases []overloadCase
	add := func(site overload.Site) {
		site.Replicas = 1
		site.Workers = 1
		site.RequestTime = 50 * time.Millisecond
		cases = append(cases, overloadCase{site, func() ([]figure, error) { return playSlowUploads(ctx, site), nil }})
	}

	for _, entries := range entryCounts {
		buffered := b.newSite("buffered", overload.Gunicorn, entries)
		buffered.MaxConcurrency = 1
		buffered.BufferUploads = true
		add(buffered)
	}

	nginx := b.newSite("nginx", overload.Gunicorn, 1)
	nginx.MaxConcurrency = 0
	nginx.BehindNginx = true
	add(nginx)

	plain := b.newSite("no-options", overload.Gunicorn, 1)
	plain.MaxConcurrency = 0
	add(plain)

	return playCases(ctx, cases)
}

func playSlowUploads(ctx context.Context, site overload.Site) []figure {
	finish := site.StartVisitors(ctx, overload.Steady(0.25), overload.Patience)

	uploads := make(overload.Visits, slowUploads)
	var running sync.WaitGroup
	for i := range uploads {
		running.Go(func() { uploads[i] = site.Upload(ctx, i, slowChunks*slowChunkSize, writeSlowly) })
	}
	running.Wait()

	figures := []figure{
		noFailures("pages", finish(0)),
		{"uploads: " + uploads.String(), "no failed request", uploads.AreAllServed()},
	}
	if site.BehindNginx { // it is there for comparison
		for i := range figures {
			figures[i].goal = ""
		}
	}
	return figures
}

func writeSlowly(body io.Writer) {
	chunk := make([]byte, slowChunkSize)
	for range slowChunks {
		if _, err := body.Write(chunk); err != nil {
			return
		}
		time.Sleep(slowChunkEvery)
	}
}
