package main

import (
	"context"
	"time"

	"skein/test/lib/overload"
)

// This file has releases of sites with no setting: in the middle of an overload, and as its cause.

const (
	// limitLearnedAfter is counted from the start of a spike.
	limitLearnedAfter = 40 * time.Second
	// longestDeploy keeps one deploy from holding up the round.
	longestDeploy = 150 * time.Second
)

func (b *bench) learnedReleaseCases(ctx context.Context) []overloadCase {
	var cases []overloadCase
	for _, server := range []overload.Server{overload.Gunicorn, overload.Node} {
		for _, release := range []siteRelease{goodRelease, hungRelease} {
			site := b.newUnlimitedSite("release-"+release.name, server)
			site.Replicas = 2
			site.Workers = 2
			site.RequestTime = time.Second
			cases = append(cases, releaseCase(ctx, site, release, afterCalm(calmLoad, 3), calmTime+limitLearnedAfter))
		}
	}

	// Once its only replica has stopped, the new version has no old task to be compared with.
	alone := b.newUnlimitedSite("release-cutting-stop-first", overload.Gunicorn)
	alone.StopFirst = true
	alone.Monitor = 30 * time.Second

	rolling := b.newUnlimitedSite("release-cutting-rolling", overload.Gunicorn)
	rolling.Replicas = 2

	for _, site := range []overload.Site{alone, rolling} {
		site.RequestTime = time.Second / time.Duration(cuttingRelease.slowdown)
		threeTimesWhatRemains := overload.Steady(3 / float64(cuttingRelease.slowdown))
		cases = append(cases, releaseCase(ctx, site, cuttingRelease, threeTimesWhatRemains, calmTime))
	}
	return cases
}

func releaseCase(ctx context.Context, site overload.Site, release siteRelease, load overload.Load, at time.Duration) overloadCase {
	return overloadCase{site, func() ([]figure, error) {
		finish := site.StartPageVisitors(ctx, load)
		result, err := shipAt(ctx, site, release, at)
		visits := finish(0)
		if err != nil {
			return nil, err
		}

		var verdict figure
		switch release {
		case goodRelease:
			verdict = result.mustSucceed()
		case hungRelease:
			verdict = result.mustBeRolledBack()
		default:
			verdict = result.mustNotSucceed()
		}
		return []figure{
			verdict,
			{text: "visitors of the last 20 s before it: " + describeVisits(visits.SentBetween(at-20*time.Second, at))},
			{text: "visitors during it: " + describeVisits(visits.SentBetween(at, at+longestDeploy))},
		}, nil
	}}
}

// shipAt begins the deploy when the visitors have come for so long.
func shipAt(ctx context.Context, site overload.Site, release siteRelease, at time.Duration) (releaseResult, error) {
	ctx, cancel := context.WithTimeout(ctx, at+longestDeploy)
	defer cancel()

	if err := overload.Sleep(ctx, at-trafficBeforeRelease); err != nil {
		return releaseResult{exitCode: -1}, err
	}
	return shipRelease(ctx, site, release)
}
