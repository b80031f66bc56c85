package apps

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"skein/manager/api/project"
	"skein/test/lab"
)

var (
	badDeploys  = flag.Int("bad", 1, "deploys of a version that is healthy and fails all requests; the long form has 20")
	goodDeploys = flag.Int("good", 1, "deploys of a version with 2% errors; the long form has 100")
	shops       = flag.Int("stacks", 1, "stacks that share those deploys, side by side")
)

// restartEvery so many good deploys of a stack, beginning with the first, the database restarts too.
const restartEvery = 4

// score is what all stacks have seen.
type score struct{ rolledBack, succeeded, restarts, requests, failed atomic.Int64 }

// shop is one stack of testdata/verdicts.yaml.
type shop struct {
	t       *testing.T
	lab     *lab.Lab
	name    string
	visitor *visitor
	score   *score

	version, goodVersion, restarts int
}

func TestVerdictsOnAnswers(t *testing.T) {
	t.Parallel()
	lab.NeedRoot(t)
	packages := os.Getenv("SKEIN_APPS_PACKAGES")
	if packages == "" {
		t.Skip("needs SKEIN_APPS_PACKAGES: a directory that test/apps/packages has filled")
	}
	packages, _ = filepath.Abs(packages) // a wrong one fails the import
	l := lab.New(t, "judged", 1, 0)
	for app, base := range map[string]string{"django": "python", "postgres": "postgres"} {
		skein(t, l, 0, "import", filepath.Join(packages, base+".tar"), "debian-"+base)
		skein(t, l, 0, "build", "-t", "verdicts-"+app, app)
	}
	var total score
	var stacks sync.WaitGroup
	for i := range *shops {
		share := func(deploys int) int { return (deploys + i) / *shops }
		s := &shop{t: t, lab: l, name: fmt.Sprint("shop", i), visitor: newVisitor(t, l.Nodes[0].Address, nil), score: &total}
		stacks.Go(func() { s.run(share(*goodDeploys), share(*badDeploys)) })
	}
	stacks.Wait()
	t.Logf("%d of %d bad deploys were rolled back; %d of %d good ones succeeded, %d with a restart of the database; %d of %d requests failed",
		total.rolledBack.Load(), *badDeploys, total.succeeded.Load(), *goodDeploys, total.restarts.Load(), total.failed.Load(), total.requests.Load())
}

// run spreads the bad deploys evenly among the good ones.
func (s *shop) run(good, bad int) {
	if !s.deploy("id", project.Succeeded, "--profile", "first") {
		return
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	var client sync.WaitGroup
	defer client.Wait()
	defer cancel()
	client.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(pause) {
			s.visit()
		}
	})
	for goodDone, badDone := 0, 0; goodDone+badDone < good+bad; {
		if badDone*good < goodDone*bad || goodDone == good {
			badDone++
			if s.deploy("misspelled", project.RolledBack) {
				s.score.rolledBack.Add(1)
			}
			continue
		}
		if goodDone%restartEvery == 0 {
			s.restarts++
			s.score.restarts.Add(1)
		}
		goodDone++
		if s.deploy("id", project.Succeeded) {
			s.score.succeeded.Add(1)
		}
	}
}

// visit returns the version that has answered, or the failure.
func (s *shop) visit() string {
	s.score.requests.Add(1)
	_, body, err := read(s.visitor.http.Get("http://" + s.name + ".test/"))
	if err != nil {
		s.score.failed.Add(1)
		return err.Error()
	}
	return string(body)
}

// deploy deploys a version that reads a column. It reports whether the verdict is the wanted one, and the last good version then serves.
func (s *shop) deploy(column string, want project.State, flags ...string) bool {
	s.version++
	args := append([]string{"deploy", "-f", "verdicts.yaml", "--format", "json", "--timeout", "5m", s.name}, flags...)
	cmd := command(s.t, s.lab, s.version, args...)
	cmd.Env = append(cmd.Env, "SITE="+s.name+".test", "COLUMN="+column, fmt.Sprint("RESTARTS=", s.restarts))
	var progress bytes.Buffer
	cmd.Stderr = &progress
	out, exit := cmd.Output()
	var d project.Deploy
	if err := json.Unmarshal(out, &d); err != nil || d.State != want {
		s.t.Errorf("%s, version %d: want %s, got %v\n%s%s", s.name, s.version, want, exit, &progress, out)
		return false
	}
	s.t.Logf("%s: %s after %v", d.ID, d.State, d.Ended.Sub(d.Started).Round(100*time.Millisecond))
	if want == project.Succeeded {
		s.goodVersion = s.version
	} else {
		s.t.Log(d.Cause.Message)
	}
	// Some visits meet a background error, or a thread whose connection is to the database before its restart.
	const attempts = 10
	var got string
	for range attempts {
		if got = s.visit(); got == fmt.Sprint(s.goodVersion) {
			return true
		}
	}
	s.t.Errorf("after %s: want version %d, got %s", d.ID, s.goodVersion, got)
	return false
}
