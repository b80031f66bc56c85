package overload

import (
	"context"
	"errors"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"time"
)

const (
	// pagePatience is for a whole page. Its HTML must arrive within Patience.
	pagePatience = 30 * time.Second

	// seedsOfRun keeps the page visitors of a later run apart from the seeds of the other clients.
	seedsOfRun = 10

	// endOfPage tells a complete page from a streamed one that has ended with an error.
	endOfPage = "The end of the page"
)

// pageParts are requested one kind after the other. Each pattern finds their paths in the HTML.
var pageParts = []struct {
	pattern *regexp.Regexp
	purpose purpose
}{
	{regexp.MustCompile(`<script src="(/[^"]+)"`), scriptLoad},
	{regexp.MustCompile(`fetch\("(/[^"]+)"\)`), apiCall},
}

// StartPageVisitors is like StartVisitors, but they arrive at random and behave like browsers with an empty cache.
func (s Site) StartPageVisitors(ctx context.Context, load Load) (finish func(atLeast time.Duration) Visits) {
	return startArrivals(ctx, atRandom(1+seedsOfRun*uint64(s.Run), load, s.Capacity()), func(turn int) Visit { return s.loadPage(ctx, turn) })
}

func (s Site) loadPage(ctx context.Context, turn int) Visit {
	ctx, leave := context.WithTimeout(ctx, s.patience(pagePatience))
	defer leave()

	t := s.openTab(ctx, turn)
	html := t.navigate(ctx)
	if !html.IsServed() || !s.WholePages {
		return html
	}

	// A browser goes on after a script has failed, so a broken page costs the app work too.
	var parts Visits
	for _, kind := range pageParts {
		var paths []string
		for _, match := range kind.pattern.FindAllStringSubmatch(html.body, -1) {
			paths = append(paths, match[1])
		}
		parts = append(parts, t.getAll(ctx, paths, kind.purpose)...)
	}

	for _, part := range parts {
		if !part.IsServed() {
			part.IsAdmitted = true
			return part
		}
	}
	return html
}

func (s Site) patience(usual time.Duration) time.Duration {
	if s.IsPatient {
		return LongPatience
	}
	return usual
}

// getAll requests the paths at once.
func (t *tab) getAll(ctx context.Context, paths []string, p purpose) Visits {
	visits := make(Visits, len(paths))
	var running sync.WaitGroup
	for i, path := range paths {
		running.Go(func() { visits[i] = visitOf(t.get(ctx, path, p)) })
	}

	running.Wait()
	return visits
}

func (t *tab) navigate(ctx context.Context) Visit {
	ctx, leave := context.WithTimeout(ctx, t.site.patience(Patience))
	defer leave()

	response, err := t.get(ctx, "/", navigation)
	visit := visitOf(response, err)
	if visit.IsServed() && !strings.Contains(visit.body, endOfPage) {
		visit = Visit{Err: errors.New("the HTML lacks its end")}
	}
	visit.IsAdmitted = err == nil && response.StatusCode == http.StatusOK
	return visit
}
