package preview

import (
	"strings"
	"testing"

	"skein/manager/api/route"
)

func TestNamesAndHostsAreValidAndApart(t *testing.T) {
	long, seen := strings.Repeat("long", 15), map[string]bool{}
	for _, branch := range []string{"pr-7", "PR-7", "pr/7", "pr--7", "-pr-7", "7", "日本", "/", long, long + "er"} {
		of, name, ok := Split(StackOf("a--b", branch))
		if of != "a--b" || !ok {
			t.Errorf("branch %q: split into %q and %q, %v", branch, of, name, ok)
		}
		for _, host := range []string{"a.b.test", "a-b.test", "xn--a.test", long + ".test", long + ".example"} {
			own := Preview{Name: name, Domain: "p.test"}.HostFor(host)
			if _, err := route.Parse(map[string]string{route.Label: own}); err != nil || seen[own] || route.Wildcard(own) != "*.p.test" {
				t.Errorf("branch %q, host %s: %s is taken or wrong: %v", branch, host, own, err)
			}
			seen[own] = true
		}
	}
}

func TestWrongSettings(t *testing.T) {
	for _, domain := range []string{"", "P.test", "*.p.test", "p.test:80", "p.test/x", "a.test,b.test", "https://p.test"} {
		if CheckDomain(domain) == nil {
			t.Errorf("the domain %q is taken", domain)
		}
	}
	for _, list := range []string{"secret:key", "shop:secrets:key", "shop:secret:", ":secret:key", "shop:path:/a,b"} {
		if _, err := ParseAllow(list); err == nil {
			t.Errorf("the list %q is taken", list)
		}
	}
}
