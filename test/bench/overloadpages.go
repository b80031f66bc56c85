package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"skein/test/lib/overload"
)

const (
	pagesSettle = 25 * time.Second
	pagesEnd    = pagesSettle + time.Minute
	// pagesWatched keeps the overload up while the last visitors who count load their pages.
	pagesWatched = pagesEnd + 10*time.Second
)

// protocol is how visitors reach a site.
type protocol string

const (
	plainHTTP1  protocol = "h1"
	secureHTTP2 protocol = "h2"
)

var protocols = []protocol{plainHTTP1, secureHTTP2}

// pageTraffic has loads and a goal as multiples of the capacity.
type pageTraffic struct {
	name     string
	entries  int
	visitors float64
	others   []otherClients
	goal     float64
}

// otherClients compete with the visitors.
type otherClients struct {
	name string
	kind overload.Client
	load float64
}

var (
	webhookClients = otherClients{"webhooks", overload.Webhook, 0.05}
	crawlerClients = otherClients{"requests of the crawler", overload.Crawler, 2}
	pollingClients = otherClients{"polls", overload.PollingTab, 0.5}

	besideCrawler = pageTraffic{name: "crawler", entries: 1, visitors: 3, others: []otherClients{crawlerClients, webhookClients}, goal: 0.55}
)

var pageTraffics = []pageTraffic{
	{name: "load150", entries: 1, visitors: 1.5, goal: 0.8},
	{name: "load300", entries: 1, visitors: 3, goal: 0.8},
	{name: "load300", entries: 3, visitors: 3, goal: 0.8},
	{name: "load1000", entries: 1, visitors: 10, goal: 0.8},
	{name: "webhooks", entries: 1, visitors: 3, others: []otherClients{webhookClients}, goal: 0.8},
	besideCrawler,
	{name: "polling", entries: 1, visitors: 3, others: []otherClients{pollingClients}, goal: 0.35},
}

type pageProxy struct {
	name      string
	isHAProxy bool
	rule      string
}

var pageProxies = []pageProxy{
	{name: "skein"},
	{name: "priority", isHAProxy: true, rule: ownPagesFirst},
	{name: "haproxy", isHAProxy: true},
}

// newPageSite follows the recipe of the scaling guide, and can serve two whole pages a second.
func (b *bench) newPageSite(name string, server overload.Server, over protocol, entries int) overload.Site {
	site := b.newSite(name+"-"+string(over), server, entries)
	site.WholePages = true
	site.Replicas = 1
	site.Workers = 4
	site.MaxConcurrency = site.Workers
	site.RequestTime = time.Second

	if over == secureHTTP2 {
		site.HTTP2 = true
		for i := range site.Entries {
			site.Entries[i] = b.Nodes[i].Address + ":443"
		}
	}
	return site
}

// halved is for steps whose requests would otherwise fill the processors.
func halved(site overload.Site) overload.Site {
	site.Workers /= 2
	site.MaxConcurrency /= 2
	return site
}

func (b *bench) isSelected(site overload.Site) bool { return b.opts.cases.MatchString(site.Name) }

func (b *bench) overloadPages(ctx context.Context) error {
	// This also adds the certificate that the other cases need.
	if err := b.playBesideOld(ctx, scriptCases(ctx), nil); err != nil {
		return err
	}
	if !installed(queueingHAProxy.name) {
		return nil
	}

	// All at once would be too much for two cores.
	for _, proxy := range pageProxies {
		if err := b.pagesThrough(ctx, proxy); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) pagesThrough(ctx context.Context, proxy pageProxy) error {
	var cases []overloadCase
	var peers []*haproxySite
	for _, traffic := range pageTraffics {
		for _, over := range protocols {
			site := halved(b.newPageSite(proxy.name+"-"+traffic.name, overload.Node, over, traffic.entries))
			if !b.isSelected(site) {
				continue
			}

			if !proxy.isHAProxy {
				cases = append(cases, overloadCase{site, func() ([]figure, error) { return playPages(ctx, site, traffic), ctx.Err() }})
				continue
			}

			peer := b.newHAProxySite(site)
			peer.rule = proxy.rule
			peers = append(peers, peer)
			cases = append(cases, overloadCase{site, func() ([]figure, error) { return withoutGoals(playPages(ctx, peer.Site, traffic)), ctx.Err() }})
		}
	}

	switch {
	case len(cases) == 0:
		return nil
	case proxy.isHAProxy:
		return b.whileBehindHAProxy(ctx, peers, func() error { return playDeployed(cases) })
	}
	return playCases(ctx, cases)
}

func withoutGoals(figures []figure) []figure {
	for i := range figures {
		figures[i].goal = ""
	}
	return figures
}

func playPages(ctx context.Context, site overload.Site, traffic pageTraffic) []figure {
	finish := site.StartPageVisitors(ctx, overload.Steady(traffic.visitors))
	ofOthers := make([]figure, len(traffic.others))
	var running sync.WaitGroup
	for i, others := range traffic.others {
		running.Go(func() { ofOthers[i] = others.play(ctx, site) })
	}

	figures := pageFigures(site, finish(pagesWatched), traffic.goal)
	running.Wait()
	return append(figures, ofOthers...)
}

func (c otherClients) play(ctx context.Context, site overload.Site) figure {
	finish := site.StartClients(ctx, c.kind, overload.Steady(c.load))
	visits := finish(pagesWatched).SentBetween(pagesSettle, pagesEnd)

	served := atLeastPercent(100, visits.Count(overload.Visit.IsServed), len(visits), c.name+" are served")
	if c.kind != overload.Webhook {
		served.goal = ""
	}
	return served
}

func pageFigures(site overload.Site, visits overload.Visits, goal float64) []figure {
	counted := visits.SentBetween(pagesSettle, pagesEnd)
	admitted := counted.Count(func(v overload.Visit) bool { return v.IsAdmitted })
	whole := atLeastPercent(90, counted.Count(overload.Visit.IsServed), admitted, "admitted pages are whole")
	return []figure{shareOfCapacity(site, visits, pagesSettle, pagesEnd, goal), whole, {text: describeVisits(counted)}}
}

// overloadBrowser is a step of its own, because Chromium takes most of a core.
func (b *bench) overloadBrowser(ctx context.Context) error {
	if err := b.addCertificate(ctx, overload.SecureHosts); err != nil {
		return err
	}

	site := b.newPageSite("chromium", overload.Node, secureHTTP2, 1)
	return playCases(ctx, []overloadCase{{site, func() ([]figure, error) { return playChromium(ctx, site) }}})
}

func playChromium(ctx context.Context, site overload.Site) ([]figure, error) {
	playwright := os.Getenv("SKEIN_PLAYWRIGHT")
	if playwright == "" {
		return []figure{{text: `left out: it needs Playwright, so run ". test/setup overload" first`}}, nil
	}

	finish := site.StartPageVisitors(ctx, overload.Steady(3))
	defer finish(0)
	if err := overload.Sleep(ctx, pagesSettle); err != nil {
		return nil, err
	}

	loads, err := site.LoadInChromium(ctx, playwright, pagesEnd-pagesSettle)
	if err != nil {
		return nil, err
	}
	return []figure{
		atLeastPercent(90, loads.Whole, loads.Whole+loads.Broken, "admitted pages are whole"),
		{text: fmt.Sprintf("%d loads are refused", loads.Refused)},
	}, nil
}

func shareOfCapacity(site overload.Site, visits overload.Visits, from, to time.Duration, goal float64) figure {
	share := visits.ServedPerSecond(from, to) / site.Capacity()
	return figure{fmt.Sprintf("%.2f of the capacity", share), fmt.Sprint(goal), share >= goal}
}

func atLeastPercent(percent, count, total int, what string) figure {
	return figure{fmt.Sprintf("%d of %d %s", count, total, what), fmt.Sprintf("%d %%", percent), total > 0 && 100*count >= percent*total}
}
