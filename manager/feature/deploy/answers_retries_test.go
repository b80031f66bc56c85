package deploy

import (
	"strings"
	"testing"
	"time"

	"skein/manager/api/project"
)

// serveSinglePageApp lets the images whose name begins with "api" fail that path, and the others answer as they are called.
func (p *proxies) serveSinglePageApp() {
	p.locked(func() {
		p.clients = singlePageUsers
		p.respond = func(v visit) reply {
			if strings.HasPrefix(v.image, "api") && v.path == "/api" {
				return serverError
			}
			return byImage(v)
		}
	})
}

func TestVersionThatKeepsFailingRequestsNeverBecomesAGoodOne(t *testing.T) {
	tests := []struct {
		name    string
		retries []string
		fix     string
	}{
		{name: "rolled back at once"},
		{name: "deployed again", retries: []string{"api"}, fix: "v2"},
		{name: "a fix that fixes nothing", retries: []string{"api", "api2"}, fix: "v2"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			withProxies(t, 0, func(p *proxies) {
				site := behindFront()
				p.serveSinglePageApp()
				p.establish(site("v1")...)

				for _, image := range append([]string{"api"}, tt.retries...) {
					p.deploy(shop(site(image)...), project.Failed)
					time.Sleep(30 * time.Second)
				}
				if tt.fix != "" {
					p.deploy(shop(site(tt.fix)...), project.Succeeded)
				}

				p.play("rollback")
				p.is(shop(site("v1")...))
			})
		})
	}
}

func TestErrorsOfARolledBackVersionHideNoLaterOnes(t *testing.T) {
	withProxies(t, 0, func(p *proxies) {
		site := behindFront(replicas(3))
		p.serveSinglePageApp()
		p.establish(site("v1")...)
		p.deploy(shop(site("errors")...), project.RolledBack)

		for range 3 {
			d := p.deploy(shop(site("api")...), project.RolledBack)
			if strings.Contains(d.Cause.Message, "/ gets") {
				p.Errorf("the verdict names a path that only an earlier version failed: %s", d.Cause.Message)
			}
		}
		p.deploy(shop(site("v2")...), project.Succeeded)
	})
}
