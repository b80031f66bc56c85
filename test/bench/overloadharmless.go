package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"skein/test/lib/overload"
)

// This file has healthy sites with no setting, whose traffic looks like an overload in some way. They must lose nothing.

const (
	troubleTime     = time.Minute
	harmlessWatched = calmTime + troubleTime

	stallTime = 10 * time.Second
)

// newUnlimitedSite has no max-concurrency, and can serve 8 pages a second. The proxy watches only their HTML, so visitors load no more.
func (b *bench) newUnlimitedSite(name string, server overload.Server) overload.Site {
	site := b.newPageSite(name, server, secureHTTP2, 1)
	site.MaxConcurrency = 0
	site.WholePages = false
	site.RequestTime = 500 * time.Millisecond
	return site
}

func (b *bench) harmlessCases(ctx context.Context) []overloadCase {
	site := func(name string) overload.Site { return b.newUnlimitedSite("harmless-"+name, overload.Node) }

	return []overloadCase{
		waitersCase(ctx, site("long-polls"), overload.LongPolls, 20),
		waitersCase(ctx, site("type-ahead"), overload.TypeAhead, 20),
		waitersCase(ctx, site("rude-client"), overload.RudeClient, 20),
		readersCase(ctx, site("event-streams"), overload.EventStream),
		readersCase(ctx, site("exports"), overload.Export),
		manyOpenCase(ctx, site("many-open")),
		coldStartCase(ctx, site("cold-start")),
		stallCase(ctx, site("stall")),
		calmDeployCase(ctx, site("deploy")),
		calmDeployCase(ctx, b.newUnlimitedSite("harmless-deploy", overload.Gunicorn)),
	}
}

// visitorsAround has visitors come before and during some trouble.
func visitorsAround(ctx context.Context, site overload.Site, trouble func()) overload.Visits {
	finish := site.StartPageVisitors(ctx, overload.Steady(calmLoad))
	if overload.Sleep(ctx, calmTime) == nil {
		trouble()
	}
	return finish(harmlessWatched)
}

func waitersCase(ctx context.Context, site overload.Site, waiter overload.Waiter, perSecond float64) overloadCase {
	return overloadCase{site, func() ([]figure, error) {
		var waiters overload.Visits
		visitors := visitorsAround(ctx, site, func() {
			finish := site.StartWaiters(ctx, waiter, overload.Steady(perSecond))
			waiters = finish(troubleTime)
		})

		cancelled := waiters.Count(func(v overload.Visit) bool { return v.IsCancelled })
		figures := []figure{noFailures("visitors", visitors), {text: fmt.Sprintf("%d requests are cancelled", cancelled)}}
		if waiter != overload.RudeClient {
			stayed := slices.DeleteFunc(waiters, func(v overload.Visit) bool { return v.IsCancelled })
			figures = append(figures, noFailures("the other requests", stayed))
		}
		return figures, ctx.Err()
	}}
}

func readersCase(ctx context.Context, site overload.Site, body overload.LongBody) overloadCase {
	return overloadCase{site, func() ([]figure, error) {
		var readers overload.Visits
		visitors := visitorsAround(ctx, site, func() {
			finish := site.StartSlowReaders(ctx, body)
			readers = finish(troubleTime)
		})
		return []figure{noFailures("visitors", visitors), noFailures("readers", readers)}, ctx.Err()
	}}
}

// manyOpenCase has no quick pages, which would show the proxy at once that the app has no queue.
func manyOpenCase(ctx context.Context, site overload.Site) overloadCase {
	const (
		goal      = 3000
		perSecond = 165 // and a page takes 20 s on average
	)

	return overloadCase{site, func() ([]figure, error) {
		finish := site.StartWaiters(ctx, overload.SlowPages, afterCalm(perSecond/10.0, perSecond))
		visits := finish(harmlessWatched)

		open := visits.MostOpen()
		return []figure{noFailures("visitors", visits), {fmt.Sprintf("%d are open at once", open), fmt.Sprint(goal), open >= goal}}, ctx.Err()
	}}
}

func coldStartCase(ctx context.Context, site overload.Site) overloadCase {
	site = scalingToZero(site)
	site.WarmUp = 5 * time.Second
	site.IsPatient = true // the start alone outlasts a usual visitor

	return overloadCase{site, func() ([]figure, error) {
		if err := awaitZeroReplicas(ctx, site); err != nil {
			return nil, fmt.Errorf("wait for %s to scale to zero: %w", site.Name, err)
		}

		finish := site.StartPageVisitors(ctx, overload.Steady(calmLoad))
		return []figure{noFailures("visitors", finish(troubleTime))}, ctx.Err()
	}}
}

func stallCase(ctx context.Context, site overload.Site) overloadCase {
	// The stall is as long as a visitor's patience, so those who come as it begins leave behind any proxy.
	const doomedFrom, doomedUntil = calmTime - 2*time.Second, calmTime + 4*time.Second

	return overloadCase{site, func() ([]figure, error) {
		var stall overload.Visit
		visits := visitorsAround(ctx, site, func() { stall = site.Stall(ctx, stallTime) })
		if !stall.IsServed() {
			return nil, fmt.Errorf("stall %s: %s", site.Name, stall)
		}

		doomed := visits.SentBetween(doomedFrom, doomedUntil)
		others := slices.Concat(visits.SentBetween(0, doomedFrom), visits.SentBetween(doomedUntil, harmlessWatched))
		return []figure{
			{"visitors who come as it begins: " + describeVisits(doomed), "no 503", doomed.Count(overload.Visit.IsShed) == 0},
			noFailures("the other visitors", others),
		}, ctx.Err()
	}}
}

func calmDeployCase(ctx context.Context, site overload.Site) overloadCase {
	site.Replicas = 2

	return overloadCase{site, func() ([]figure, error) {
		finish := site.StartPageVisitors(ctx, overload.Steady(calmLoad))
		result, err := shipAt(ctx, site, goodRelease, calmTime)
		return []figure{noFailures("visitors", finish(harmlessWatched)), result.mustSucceed()}, err
	}}
}
