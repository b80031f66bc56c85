package data

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strings"

	"skein/manager/api/route"
	volumeapi "skein/manager/api/volume"
	"skein/test/lib/lab"
)

// composePlatform is the stock docker compose on the machine that has the project. It fills the oracle.
type composePlatform struct {
	*month
	oracle map[string]observation // by event
}

func newComposePlatform(m *month, oracle map[string]observation) *composePlatform {
	m.useCompose()
	m.makeExternalVolume(manager)
	return &composePlatform{month: m, oracle: oracle}
}

// useCompose makes the manager a plain engine for the stock docker compose.
func (s *site) useCompose() {
	if out, err := exec.Command("docker", "compose", "version").CombinedOutput(); err != nil {
		s.t.Skipf("no docker command line with the plugin compose: %s", out)
	}
	s.do(manager, "", "swarm", "leave", "--force") // No rule of the cluster may shape the oracle.
}

func (s *site) compose(args ...string) {
	s.t.Helper()
	s.Must(manager, append([]string{"compose", "--project-directory", s.dir}, args...)...)
}

func (p *composePlatform) up()   { p.compose("up", "--detach", "--pull", "never") }
func (p *composePlatform) down() { p.compose("down") }

func (p *composePlatform) reboot() {
	p.compose("stop")
	p.cutPower()
	p.compose("start")
}

func (p *composePlatform) cutPower() {
	p.must(p.Kill(p.Nodes[manager]))
	p.must(p.Start(p.t.Context(), p.Nodes[manager]))
}

func (p *composePlatform) judge(seen observation) {
	p.oracle[p.event] = seen
	if p.event != "power-cut" {
		return
	}
	// Compose runs on Skein's engine here. If that lost data, the oracle would ask for nothing.
	for _, svc := range monthServices {
		first := fmt.Sprintf("%s/journal:%s@deploy", svc.dataDir(), svc.name)
		if !svc.onlyReads && !slices.Contains(seen.lines[svc.name], first) {
			p.t.Errorf("under Compose, %s has lost its first line: %v", svc.name, seen.lines[svc.name])
		}
	}
}

// skeinPlatform is skein deploy from a laptop, to a manager and two workers.
type skeinPlatform struct {
	*month
	oracle         map[string]observation
	machineWasAway bool
}

// monthWorkers are away in turn, so each task loses its machine, and always has another one to go to.
var monthWorkers = []int{1, 2}

func newSkeinPlatform(m *month, oracle map[string]observation) *skeinPlatform {
	m.separateDisks()
	m.makeExternalVolume(monthWorkers[0])
	m.until(manager, "made-by-hand", "volume", "ls", "--cluster")
	// A deploy uploads no database. It is refused unless the nodes have the same file, with its time.
	for _, node := range monthWorkers {
		m.writeFiles(m.projectOn(node), databaseFile)
		m.shell("", "touch -r app.db "+m.projectOn(node)+"/app.db")
	}
	return &skeinPlatform{month: m, oracle: oracle}
}

func (p *skeinPlatform) up()   { p.do(manager, "succeeded", "deploy", "--yes", "shop") }
func (p *skeinPlatform) down() { p.do(manager, "", "stack", "rm", "shop") }

// reboot takes the steps of "skein machine reboot", which itself needs SSH and systemd.
func (p *skeinPlatform) reboot() {
	for _, node := range monthWorkers {
		p.Must(manager, "node", "update", "--availability", "drain", "--label-add", route.LabelRebooting+"=active", p.hostname(node))
		p.poll("the node is empty", func() (bool, string) {
			left := p.Must(node, "ps", "-q")
			return left == "", left
		})
		p.must(p.Kill(p.Nodes[node]))
		p.judgeOutage()
		p.powerOn(node)
		p.Must(manager, "node", "update", "--availability", "active", "--label-rm", route.LabelRebooting, p.hostname(node))
		p.awaitAll()
	}
}

func (p *skeinPlatform) cutPower() {
	for _, node := range monthWorkers {
		p.must(p.Kill(p.Nodes[node]))
		p.until(manager, "down", "node", "inspect", "--format", "{{.Status.State}}", p.hostname(node))
		p.judgeOutage()
		p.powerOn(node)
		p.awaitAll()
	}
}

func (p *skeinPlatform) powerOn(node int) {
	p.must(p.Start(p.t.Context(), p.Nodes[node]))
	p.awaitNodes()
}

// judgeOutage waits until each service runs or is said to wait for its data, and judges those that run.
func (p *skeinPlatform) judgeOutage() {
	p.machineWasAway = true
	for _, svc := range monthServices {
		var running map[string][]replica
		p.Eventually(lab.Patience, fmt.Sprintf("during %s, %s runs or waits for written data", p.event, svc.name), func() (bool, string) {
			running = p.replicas()
			why := p.reasonsToWait()["shop_"+cmp.Or(svc.waitsWith, svc.name)]
			isExplained := svc.waitsFor != "" && strings.Contains(why, svc.waitsFor)
			return svc.runsWhole(running) || isExplained, why
		})
		p.judge(p.observe(map[string][]replica{svc.name: running[svc.name]}))
	}
}

// reasonsToWait returns, by service, what the alert and "skein volume ls --cluster" say.
func (p *skeinPlatform) reasonsToWait() map[string]string {
	dial := func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", p.Nodes[manager].Socket)
	}
	api := http.Client{Timeout: lab.Patience, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	answer, err := api.Get("http://skein" + volumeapi.Path)
	p.must(err)
	defer answer.Body.Close()
	var volumes []volumeapi.Volume
	p.must(json.NewDecoder(answer.Body).Decode(&volumes))
	reasons := map[string]string{}
	for _, v := range volumes {
		for _, service := range v.Waiters {
			reasons[service] = v.Waiting
		}
	}
	return reasons
}

func (p *skeinPlatform) judge(seen observation) {
	for _, svc := range monthServices {
		got, runs := seen.lines[svc.name]
		isExcepted := svc.isDisposable && p.machineWasAway
		if !runs || isExcepted {
			continue
		}
		want := p.oracle[p.event].lines[svc.name]
		if svc.name == "named-later" {
			// Skein promises more than Compose here, which starts a newly named volume empty.
			want = slices.Concat(want, p.before.lines[svc.name])
		}
		lost := slices.DeleteFunc(slices.Clone(want), func(line string) bool { return slices.Contains(got, line) })
		if len(lost) > 0 {
			p.t.Errorf("%s: %s runs without %v; it has %v", p.event, svc.name, lost, got)
		}
	}
}
