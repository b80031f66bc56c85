package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"time"

	"skein/test/lib/overload"
)

const (
	// trafficBeforeRelease lets Skein see how the old version does, and fills the queue of an overloaded site.
	trafficBeforeRelease = 15 * time.Second

	spareLoad  = 0.3
	excessLoad = 2
)

// siteRelease is a new version. Its health check passes while it has a free worker.
type siteRelease struct {
	name     string
	slowdown int
}

var (
	goodRelease = siteRelease{"good", 1}
	hungRelease = siteRelease{"hung", 10_000}
	slowRelease = siteRelease{"slow", 10}
	// cuttingRelease leaves an eighth of the capacity.
	cuttingRelease = siteRelease{"cutting", 8}
)

// verdictLine finds the first sentence of a verdict, which is only printed. The exit code decides.
var verdictLine = regexp.MustCompile(`(?m)^Deploy \S+ (.*? after .*?)(\. .*)?$`)

type releaseResult struct {
	exitCode int
	output   string
}

func (r releaseResult) String() string {
	verdict := r.output
	if match := verdictLine.FindStringSubmatch(r.output); match != nil {
		verdict = match[1]
	}
	return fmt.Sprintf("exit code %d, %s", r.exitCode, verdict)
}

func (r releaseResult) mustSucceed() figure {
	return figure{r.String(), "it succeeds", r.exitCode == 0}
}

func (r releaseResult) mustNotSucceed() figure {
	return figure{r.String(), "it does not succeed", r.exitCode != 0}
}

func (r releaseResult) mustBeRolledBack() figure {
	const rolledBack = 2
	return figure{r.String(), "it is rolled back", r.exitCode == rolledBack}
}

// shipRelease is for a site whose visitors have just begun to come. A deploy that fails is no error.
func shipRelease(ctx context.Context, site overload.Site, release siteRelease) (releaseResult, error) {
	if err := overload.Sleep(ctx, trafficBeforeRelease); err != nil {
		return releaseResult{exitCode: -1}, err
	}

	site.Version++
	site.RequestTime *= time.Duration(release.slowdown)
	output, err := site.Deploy(ctx)

	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit) && exit.Exited():
		return releaseResult{exit.ExitCode(), output}, nil
	case err != nil:
		return releaseResult{exitCode: -1}, err
	}
	return releaseResult{output: output}, nil
}

func shipUnderLoad(ctx context.Context, site overload.Site, release siteRelease, load float64) (releaseResult, error) {
	finish := site.StartVisitors(ctx, overload.Steady(load), overload.Patience)
	defer finish(0)
	return shipRelease(ctx, site, release)
}

// plannedRelease is a site and the release that it will get.
type plannedRelease struct {
	site    overload.Site
	release siteRelease
}

func (b *bench) planReleases(prefix string) []plannedRelease {
	var plans []plannedRelease
	for _, release := range []siteRelease{goodRelease, hungRelease, slowRelease} {
		for _, entries := range entryCounts {
			rolling := b.newSite(prefix+"-"+release.name+"-deploy", overload.Gunicorn, entries)
			canary := b.newSite(prefix+"-"+release.name+"-canary", overload.Gunicorn, entries)
			canary.Extension = "canary: {steps: [10, 50], interval: 10s}"
			plans = append(plans, plannedRelease{rolling, release}, plannedRelease{canary, release})
		}
	}
	return plans
}

func (b *bench) overloadReleases(ctx context.Context) error {
	if b.opts.old == "" {
		return b.playReleases(ctx, nil)
	}

	return b.withOldCluster(ctx, overload.Gunicorn, func(old *bench) error {
		var oldSites []overload.Site
		for _, plan := range old.planReleases("spare") {
			plan.site.MaxConcurrency = 0
			oldSites = append(oldSites, plan.site)
		}
		return whileDeployed(ctx, oldSites, func() error { return b.playReleases(ctx, oldSites) })
	})
}

// playReleases takes the old build's sites in the order of planReleases, or none.
func (b *bench) playReleases(ctx context.Context, oldSites []overload.Site) error {
	var cases []overloadCase
	for i, plan := range b.planReleases("spare") {
		sites := []overload.Site{plan.site}
		if oldSites != nil {
			sites = append(sites, oldSites[i])
		}
		cases = append(cases, overloadCase{plan.site, func() ([]figure, error) { return compareVerdicts(ctx, sites, plan.release) }})
	}

	for _, plan := range b.planReleases("overloaded") {
		cases = append(cases, overloadCase{plan.site, func() ([]figure, error) { return judgeUnderOverload(ctx, plan) }})
	}
	return playCases(ctx, cases)
}

// compareVerdicts takes a site for each build.
func compareVerdicts(ctx context.Context, sites []overload.Site, release siteRelease) ([]figure, error) {
	results := make([]releaseResult, len(sites))
	err := allAtOnce(sites, func(i int, site overload.Site) (err error) {
		results[i], err = shipUnderLoad(ctx, site, release, spareLoad)
		return err
	})
	if err != nil {
		return nil, err
	}

	if len(results) == 1 {
		return []figure{{text: results[thisBuild].String()}}, nil
	}
	return []figure{
		{results[thisBuild].String(), "the old build's exit code", results[thisBuild].exitCode == results[oldBuild].exitCode},
		{text: "the old build: " + results[oldBuild].String()},
	}, nil
}

func judgeUnderOverload(ctx context.Context, plan plannedRelease) ([]figure, error) {
	result, err := shipUnderLoad(ctx, plan.site, plan.release, excessLoad)
	if err != nil {
		return nil, err
	}

	switch plan.release {
	case goodRelease:
		return []figure{result.mustSucceed()}, nil
	case hungRelease:
		return []figure{result.mustNotSucceed()}, nil
	}
	return []figure{{text: result.String()}}, nil
}
