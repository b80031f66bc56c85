package review

import (
	"testing"

	"skein/manager/api/project"
	"skein/manager/api/protection"
)

func TestOpenPreviewsAreRefused(t *testing.T) {
	closed, open := map[string]string{"allow": "::1"}, map[string]string{}
	site := func(service string, options map[string]string) protection.Routes {
		return protection.Routes{{Address: protection.Address{Host: service + ".test", Path: "/"}, Service: service, Options: options}}
	}

	for _, test := range []struct {
		name                string
		production, preview protection.Routes
		want                string
	}{
		{name: "open", production: site("shop_web", closed), preview: site("shop--pr_web", open), want: "shop_web.test"},
		{name: "protected too", production: site("shop_web", closed), preview: site("shop--pr_web", closed)},
		{name: "another service", production: site("shop_web", closed), preview: site("shop--pr_api", open)},
		{name: "open in production too", production: site("shop_web", open), preview: site("shop--pr_web", open)},
	} {
		t.Run(test.name, func(t *testing.T) {
			var got string
			for _, r := range findOpenPreviewRoutes("shop", "shop--pr", test.production, test.preview) {
				got += r.original.Host

				deploy, rollback := Change{Intent: project.IntentDeploy}, Change{Intent: project.IntentRollback}
				if !deploy.opensNewly(r) || rollback.opensNewly(r) {
					t.Error("a deploy must be refused, and a rollback only warned")
				}
			}

			if got != test.want {
				t.Errorf("at stake: %q, want %q", got, test.want)
			}
		})
	}
}
