package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"skein/manager/api/checkup"
)

// reportedPrelude: py prints a server that runs a piece of Python for each request. A fault may have a traffic of its own.
const reportedPrelude = `
py() { cat <<END
import os, sys, time, socket, subprocess, sqlite3, urllib.request, traceback, http.server
code = compile(r'''$1
''', "app.py", "exec")
class H(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        g = globals(); g["self"], g["status"] = self, 200
        try: exec(code, g); answer = g["status"]
        except Exception: traceback.print_exc(); answer = 500
        self.send_response(answer); self.end_headers()
    do_POST = do_GET
http.server.ThreadingHTTPServer(("", 8080), H).serve_forever()
END
}
traffic() { curl -s -m 5 -o /dev/null -w '%{http_code} ' -H "Host: $S.test" http://$N1/; }
`

// keepCalling lasts until the leader has had time for two test requests.
const keepCalling = `
end=$(($(date +%s) + 50)); echo; while [ $(date +%s) -lt $end ]; do traffic || :; sleep 0.5; done; sleep 2`

var reportedFault = regexp.MustCompile(`(?s)^(\S+)\nfrom: [^\n]*\ncause: ([^\n]*)\nnames: ([^\n]*)\n(.*)`)

// tryReported plants the faults of a file like those in reported/, and asks once about each. It returns how many were called healthy.
func (b *bench) tryReported(ctx context.Context, file string, chosen []string) (int, error) {
	list, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}
	for _, image := range []string{"python", "node", "postgres"} {
		if _, err := b.sh(ctx, image, `skein import -c 'ENV PATH=/usr/bin:/bin:/usr/sbin:/usr/lib/postgresql/15/bin' "${SKEIN_APPS_PACKAGES:?run . test/setup apps}/$S.tar" $S`); err != nil {
			return 0, err
		}
	}
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(6)
	counts := map[string]int{}
	for i, block := range strings.Split("\n"+string(list), "\n== ")[1:] {
		g.Go(func() error {
			m := reportedFault.FindStringSubmatch(block)
			if m == nil {
				return fmt.Errorf("%s: fault %d lacks from, cause or names", file, i+1)
			}
			names, err := regexp.Compile("(?i)" + m[3])
			if err != nil || len(chosen) > 0 && !slices.Contains(chosen, m[1]) {
				return err
			}
			result, answer := b.askOnce(ctx, fmt.Sprintf("app%02d", i), m[4], names) // a name that tells nothing
			mu.Lock()
			defer mu.Unlock()
			counts[result]++
			fmt.Printf("%s %s: %s\n     %s\n", result, m[1], m[2], answer)
			return nil
		})
	}
	err = g.Wait()
	fmt.Println(counts)
	return counts["HEALTHY"] + counts["FAILED"], errors.Join(err, ctx.Err())
}

func (b *bench) askOnce(ctx context.Context, service, script string, names *regexp.Regexp) (result, answer string) {
	defer func() { _, _ = b.sh(ctx, service, "skein service rm $(skein service ls -q -f name=$S)") }()
	out, err := b.sh(ctx, service, reportedPrelude+script+keepCalling)
	if err != nil {
		return "FAILED", err.Error()
	}
	found, err := b.ask(ctx, fault{name: service})
	if err != nil {
		return "FAILED", err.Error()
	}
	var own, all []string
	for _, f := range slices.DeleteFunc(slices.Clone(found), func(f checkup.Finding) bool { return !strings.HasPrefix(f.Object, "service ") }) {
		own, all = append(append(own, f.Cause), f.Details...), append(all, text(f))
	}
	switch answer = strings.Join(all, "\n     "); {
	case !checkup.HasProblem(found):
		result = "HEALTHY"
	case names.MatchString(strings.Join(own, "\n")):
		result = "NAMED"
	case names.MatchString(answer):
		result = "QUOTED" // by a line of its log
	default:
		result = "SYMPTOM"
	}
	return result, fmt.Sprintf("clients got %q\n     %s", out[max(0, len(out)-24):], answer)
}
