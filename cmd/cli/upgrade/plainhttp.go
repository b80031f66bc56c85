package upgrade

import (
	"fmt"
	"net/http"
	"os"
	"sync"
)

// reportedHosts has the hosts that this process has warned of, since a release is several files.
var reportedHosts sync.Map

func warnOfPlainHTTP(resp *http.Response) {
	host := plainHTTPHost(resp)
	if host == "" {
		return
	}

	if _, reported := reportedHosts.LoadOrStore(host, true); !reported {
		fmt.Fprintf(os.Stderr, "WARNING: the release comes from %s over plain HTTP, which others on the network can alter. "+
			"Use HTTPS, unless install.sh has checked this release's signature.\n", host)
	}
}

// plainHTTPHost returns a host that was asked without TLS on the way to a response, or "". Any step counts: a redirect can be forged too.
func plainHTTPHost(resp *http.Response) string {
	for step := resp; step != nil; step = step.Request.Response {
		if step.Request.URL.Scheme == "http" {
			return step.Request.URL.Host
		}
	}
	return ""
}
