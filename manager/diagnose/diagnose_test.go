package diagnose

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/runtime/errkind"
	"skein/runtime/reason"
	"skein/runtime/reason/older"
)

// world is the API of three healthy managers a, b and c, with one task of the service web on a.
type world struct {
	nodes    []swarm.Node
	reports  map[string]*checkup.Report
	web      swarm.Service
	tasks    []api.Task
	reworded bool
	paths    map[string]any // an error, JSON in a string, or what to encode
}

func set(into any, text string) {
	if err := json.Unmarshal([]byte(text), into); err != nil {
		panic(err)
	}
}

func newWorld() *world {
	w, now := &world{nodes: make([]swarm.Node, 3), reports: map[string]*checkup.Report{}}, time.Now()
	w.paths = map[string]any{
		"/info":  `{"Name":"a","Swarm":{"NodeID":"id-a","LocalNodeState":"active","ControlAvailable":true,"Cluster":{"Spec":{"Labels":{"skein.node.down-grace":"10s"}}}}}`,
		"/nodes": &w.nodes, "/services": []*swarm.Service{&w.web}, "/services/web": &w.web, "/tasks": &w.tasks, "/distribution/r.test/web/json": "{}",
	}
	for i, name := range []string{"a", "b", "c"} {
		set(&w.nodes[i], fmt.Sprintf(`{"ID":"id-%s","Spec":{"Availability":"active"},"Status":{"State":"ready"},"ManagerStatus":{"Reachability":"reachable","Addr":"%[1]s:2377"},
			"Description":{"Hostname":%[1]q,"Resources":{"NanoCPUs":2000000000,"MemoryBytes":1073741824}}}`, name))
		w.reports[name] = &checkup.Report{Began: now, Ended: now, Kernel: "6.1.0", Member: &checkup.Member{Port: 2377, Device: "eth0", MTU: 1500, NotBefore: now, NotAfter: now.Add(time.Hour)}}
		w.paths[checkup.Path+"/id-"+name], w.paths["/nodes/"+name] = w.reports[name], &w.nodes[i]
	}
	w.paths[checkup.Path] = w.reports["a"]
	set(&w.web, `{"ID":"web","Endpoint":{"Ports":[{"Protocol":"udp"}]},"Spec":{"Name":"web","Mode":{"Replicated":{"Replicas":1}},"TaskTemplate":{"ContainerSpec":{"Image":"r.test/web"},"Resources":{"Limits":{"MemoryBytes":67108864}}}}}`)
	w.task("running", "", time.Hour)
	return w
}

func (w *world) task(state swarm.TaskState, err string, age time.Duration) {
	t := swarm.Task{ID: fmt.Sprint("t", len(w.tasks)), ServiceID: "web", Slot: 1, Spec: w.web.Spec.TaskTemplate, DesiredState: "running"}
	if t.CreatedAt = time.Now().Add(-age); state != "pending" {
		t.NodeID = "id-a"
	}
	t.Status = swarm.TaskStatus{State: state, Err: err, Timestamp: t.CreatedAt}
	w.tasks = append(w.tasks, api.Task{Task: t})
}

func (w *world) get(_ context.Context, path string) (io.ReadCloser, error) {
	path, _, _ = strings.Cut(path, "?")
	switch answer := w.paths[path].(type) {
	case nil:
		return nil, errdefs.ErrNotFound
	case error:
		return nil, w.received(answer)
	case string:
		return io.NopCloser(strings.NewReader(answer)), nil
	default:
		b, err := json.Marshal(answer)
		return io.NopCloser(bytes.NewReader(b)), err
	}
}

// received is an error as it comes from a node: an older one sends the text alone, a newer one a code and any text.
func (w *world) received(err error) error {
	if err = older.Received(err, reason.Reason{}); w.reworded {
		return errkind.Reword(err, "%x", err)
	}
	return err
}

// reword gives each task its code, and other words.
func (w *world) reword() {
	w.reworded = true
	for i, t := range w.tasks {
		w.tasks[i].Reason = t.Why()
		w.tasks[i].Reason.Cause = t.Cause()
		w.tasks[i].Status.Err = fmt.Sprintf("%x", t.Status.Err)
	}
}

func (w *world) doctor(t *testing.T, offline bool) checkup.Examination {
	t.Helper()
	e, err := Doctor(t.Context(), w.get, offline, true)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func summary(found []Finding) string {
	var lines []string
	for _, f := range found {
		lines = append(lines, strings.TrimSpace(fmt.Sprintf("%s %s %s$ %s", f.Severity, f.Check, f.Fix.Node, f.Fix.Command)))
	}
	return strings.Join(lines, "\n")
}

func TestWhyNamesAPausedTask(t *testing.T) {
	w := newWorld()
	set(&w.tasks[0].Status, `{"Err":"its container is paused","ContainerStatus":{"ContainerID":"c1"}}`)
	for _, name := range []string{"web", "web.1"} {
		a, err := Why(t.Context(), w.get, nil, name)
		if got := summary(a.Findings); err != nil || got != "problem paused a$ skein unpause c1" {
			t.Errorf("%s: %q, %v", name, got, err)
		}
		w.reword()
	}
}

func TestWhyCountsNoTaskOfADownNode(t *testing.T) {
	for state, want := range map[swarm.NodeState]string{swarm.NodeStateReady: "1 of 1", swarm.NodeStateDown: "0 of 1"} {
		w := newWorld()
		w.nodes[0].Status.State = state
		a, err := Why(t.Context(), w.get, nil, "web")
		if err != nil || !strings.HasPrefix(a.State, want) {
			t.Errorf("node is %s: %q, %v; want %s", state, a.State, err, want)
		}
	}
}

func TestDoctor(t *testing.T) {
	reports := func(text string) func(*world) { return func(w *world) { set(w.reports["c"], text) } }
	answers := func(path string, answer any) func(*world) { return func(w *world) { w.paths[path] = answer } }
	skew := func(by time.Duration, names ...string) func(*world) {
		return func(w *world) {
			for _, n := range names {
				w.reports[n].Began, w.reports[n].Ended = time.Now().Add(by), time.Now().Add(by)
			}
		}
	}
	crashes := func(ago time.Duration) func(*world) {
		return func(w *world) {
			w.tasks = nil
			w.task("failed", "task: non-zero exit (3)", ago+20*time.Second)
			w.task("failed", "task: non-zero exit (3)", ago+10*time.Second)
			w.task("running", "", ago)
			if ago < time.Minute {
				w.paths["/skein/apps"] = `[{"Services":[{"ID":"web","Reasons":[{"Code":"crash-loop"}]}]}]`
			}
		}
	}
	reboots := func(w *world) {
		crashes(time.Second)(w)
		for i := range w.tasks[:2] {
			w.tasks[i].Status.Err = "task: non-zero exit (255): exit code unknown: nobody saw the process end"
		}
	}
	const blocked = `"Differences":[{"Table":"paths","Object":"c (fd00::3)","State":"let UDP port 4790 in"}]`
	for name, c := range map[string]struct {
		plant func(*world)
		want  string
	}{
		"healthy":            {func(*world) {}, ""},
		"damaged":            {reports(`{"Warnings":["WARNING: container x: damaged"]}`), "problem warning c$ journalctl -u skein -n 50"},
		"disk full":          {reports(`{"Disks":[{"Bytes":{"Free":2,"Total":100}}]}`), "problem disk c$ skein system prune --all"},
		"disk low":           {reports(`{"Disks":[{"Bytes":{"Free":12,"Total":100}}]}`), "advice disk c$ skein system prune --all"},
		"inodes":             {reports(`{"Disks":[{"Inodes":{"Total":100}}]}`), "problem inodes c$ skein system prune --all"},
		"read-only":          {reports(`{"Disks":[{"Path":"/my disk","ReadOnly":true}]}`), `problem disk-read-only c$ mount -o remount,rw "$(findmnt -no TARGET -T '/my disk')"`},
		"kernel":             {reports(`{"Kernel":"5.4.0-1"}`), "advice kernel $"},
		"cgroups":            {reports(`{"MissingCgroups":["memory"],"CgroupVersion":"2"}`), "advice cgroups $"},
		"conntrack":          {reports(`{"Conntrack":{"Total":100}}`), "problem conntrack c$ sysctl -w net.netfilter.nf_conntrack_max=200"},
		"a router's table":   {reports(`{"Conntrack":{"Free":90,"Total":100},"RouterConntrack":{"Total":100}}`), "advice conntrack c$ sysctl -w net.netfilter.nf_conntrack_max=200"},
		"a low limit":        {reports(`{"LowLimits":{"net.netfilter.nf_conntrack_max":262144,"kernel.panic":1}}`), "advice kernel-limit c$ sysctl -w net.netfilter.nf_conntrack_max=262144"},
		"node's certificate": {reports(`{"Member":{"NotBefore":"1999-10-01T00:00:00Z"}}`), "problem node-certificate c$ systemctl restart skein"},
		"small MTU":          {reports(`{"Member":{"MTU":1400}}`), "advice mtu c$ ip link set dev eth0 mtu 1500"},
		"jumbo MTU":          {reports(`{"Member":{"MTU":9000,"PathMTU":1500}}`), "advice path-mtu c$ ip link set dev eth0 mtu 1500"},
		"gossip":             {reports(`{"Member":{"Gossip":{"id-a":false,"id-b":false}}}`), "advice firewall c$ iptables -I INPUT -p udp --dport 2377 -j ACCEPT"},
		"manager's port":     {reports(`{"Member":{"Managers":{"b:2377":"i/o timeout"}}}`), "problem firewall b$ iptables -I INPUT -p tcp --dport 2377 -j ACCEPT"},
		"clock behind":       {skew(-time.Minute, "a"), "problem clock a$ timedatectl set-ntp true"},
		"the caller's clock": {skew(time.Minute, "a", "b", "c"), ""},
		"crash loop":         {crashes(time.Second), `problem crash $`},
		"two reboots":        {reboots, ""},
		"crashes long ago":   {crashes(time.Hour), ""},
		"no limit":           {func(w *world) { w.web.Spec.TaskTemplate.Resources = nil }, `advice no-limit $ skein service update --limit-memory "${SIZE:?}" web`},
		"old node":           {answers(checkup.Path+"/id-c", errkind.Denied("GET is not answered for other nodes")), "advice unchecked $"},
		"daemon just ended":  {answers(checkup.Path+"/id-c", fmt.Errorf("no connection to c:2377: dial tcp: connection refused")), "problem refused c$ systemctl restart skein"},
		"port closed":        {answers(checkup.Path+"/id-c", fmt.Errorf("no connection to c:2377: dial tcp: i/o timeout")), "problem firewall c$ iptables -I INPUT -p tcp --dport 2377 -j ACCEPT"},
		"wrong clock":        {answers(checkup.Path+"/id-c", fmt.Errorf("no connection to c:2377: tls: expired certificate")), "problem unchecked c$ timedatectl set-ntp true"},
		"no leader":          {answers("/nodes", errkind.Unavailable("the cluster has no leader")), "problem quorum $"},
		"level too low":      {answers("/skein/tokens", api.LevelTooLow("users need feature level 5")), ""},
		"no tunnels":         {func(w *world) { w.web.Endpoint.Ports = nil }, "advice unchecked $"},
		"list fails":         {answers("/tasks", io.ErrUnexpectedEOF), "problem unchecked $"},
		"image is gone":      {answers("/distribution/r.test/web/json", nil), `advice image-pull $ skein service update --image "${IMAGE:?}" web`},
		"locked":             {answers("/info", `{"Swarm":{"LocalNodeState":"locked"}}`), "problem locked $ skein swarm unlock"},
		"not a member":       {answers("/info", `{"Name":"a","Swarm":{"LocalNodeState":"error","Error":"no address"}}`), "problem membership a$ journalctl -u skein -n 50"},
		"drift":              {answers("/skein/net/check", `[{"NodeID":"id-b","More":3}]`), "problem network-drift $ skein net check --repair --node id-b"},
		"not compared":       {answers("/skein/net/check", `[{"Hostname":"d","Err":"no answer"}]`), "problem network d$ journalctl -u skein -n 50"},
		"tunnels":            {answers("/skein/net/check", `[{"Hostname":"a",`+blocked+`},{"Hostname":"b",`+blocked+`}]`), "problem firewall c$ ip6tables -I INPUT -p udp --dport 4790 -j ACCEPT"},
		"order failed":       {answers("/skein/certificates", `[{"Name":"*.x.test","State":"failed"}]`), "problem certificate $ skein certificate renew -- '*.x.test'"},
		"host name like a flag": {func(w *world) {
			set(&w.nodes[2], `{"Description":{"Hostname":"--role=x"},"Spec":{"Availability":"pause"}}`)
		},
			"advice node-availability $ skein node update --availability active id-c"},
		"manager switched off": {func(w *world) {
			set(&w.nodes[2], `{"Status":{"State":"down"},"ManagerStatus":{"Reachability":"unreachable"}}`)
			w.paths[checkup.Path+"/id-c"] = errkind.Unavailable("no connection to c:2377: dial tcp: i/o timeout")
		}, "problem node-down $\nproblem quorum-margin $"},
		"manager down": {func(w *world) {
			set(&w.nodes[2], `{"Status":{"State":"down"},"ManagerStatus":{"Reachability":"unreachable"}}`)
			w.paths[checkup.Path+"/id-c"] = errdefs.ErrUnavailable
		}, "problem node-down c$ systemctl restart skein\nproblem quorum-margin c$ systemctl restart skein"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			c.plant(w)
			for range 2 {
				if got := summary(w.doctor(t, false).Findings); got != c.want {
					t.Errorf("%s, reworded %v: got %q, want %q", name, w.reworded, got, c.want)
				}
				w.reword()
			}
		})
	}
}

func TestWhy(t *testing.T) {
	for _, c := range []struct{ spec, state, err, want string }{
		{`{"Resources":{"Reservations":{"NanoCPUs":3000000000}}}`, "pending", "no suitable node (insufficient resources on 3 nodes: 3 CPU)", "--reserve-cpu 2 web"},
		{`{"Resources":{"Reservations":{"MemoryBytes":2147483648}}}`, "pending", "no suitable node (insufficient resources on 3 nodes: 2 GiB memory)", "--reserve-memory 1024M web"},
		{`{"Placement":{"Constraints":["node.hostname == z"]}}`, "pending", "no suitable node (x)", "--constraint-rm 'node.hostname == z' web"},
		{`{"Placement":{"Constraints":["node.hostname==b","node.labels.x==$y"]}}`, "pending", "no suitable node (x)", "skein node update --label-add 'x=$y' b"},
		{`{}`, "pending", "no suitable node (its volume group has x on a and y on b: bring them to one node)", "skein volume mv --from a x b"},
		{`{}`, "pending", "no suitable node (insufficient resources on 3 nodes: 1 gpu)", "--generic-resource-rm gpu web"},
		{`{}`, "pending", "no suitable node (host-mode port already in use on 3 nodes: 80/tcp)", "problem host-port"},
		{`{"Placement":{"MaxReplicas":1}}`, "pending", "no suitable node (max replicas per node limit exceed on 3 nodes: 1)", "--replicas-max-per-node 2 web"},
		{`{}`, "pending", "no suitable node (1 node not available for new tasks: down; unsupported platform on 2 nodes)", "problem platform"},
		{`{}`, "pending", "no suitable node (missing plugin on 3 nodes: nfs)", "problem plugin a$"},
		{`{}`, "pending", "no suitable node (missing plugin on 3 nodes: Cgroup memory)", "problem cgroups $ skein service update --limit-memory 0 web"},
		{`{}`, "pending", "no suitable node (needs a newer Skein on 3 nodes: upgrade them)", "problem version"},
		{`{}`, "pending", "network n is full: all addresses of 10.0.0.0/29 are taken", "problem network-full"},
		{`{"Placement":{"Constraints":["node.hostname==b"]}}`, "pending",
			"no suitable node (x; volume v of this task lives on node a and would be empty elsewhere: y)", "skein volume mv --from a v b"},
		{`{"ContainerSpec":{"Mounts":[{"Source":"/a b"}]}}`, "rejected", "bind source path does not exist: /a b", "a$ mkdir -p -- '/a b'"},
		{`{"ContainerSpec":{"Sysctls":{"net.x":"1"}}}`, "rejected", "set sysctl net/x to 1: no such file or directory", "--sysctl-rm net.x web"},
		{`{}`, "rejected", "host-mode port 80/tcp of this node: address already in use", "problem port-taken"},
		{`{}`, "rejected", "unable to find user x: no matching entries in passwd file", "--user 65534:65534 web"},
		{`{}`, "rejected", "range of CPUs is from 0.01 to 2.00", "--limit-cpu 2 web"},
		{`{}`, "rejected", "failed to initialize logging driver: refused", "--log-driver json-file web"},
		{`{}`, "rejected", "error gathering device information while adding custom device", "problem device"},
		{`{}`, "rejected", "no command specified: image x has neither CMD nor ENTRYPOINT", "problem command"},
		{`{"ContainerSpec":{"Command":["x"]}}`, "rejected", `exec: "x": executable file not found in $PATH`, "--entrypoint '' web"},
		{`{}`, "rejected", `exec: "/x": permission denied`, "problem command"},
		{`{}`, "rejected", "No such image: x: image is for linux/arm64, not for linux/amd64: build", "problem platform"},
		{`{}`, "rejected", "No such image: x: pull access denied for x", "problem registry-login"},
		{`{}`, "rejected", "No such image: x: not found in registry r.test", "problem image-missing"},
		{`{}`, "preparing", "registry r.test speaks plain HTTP and is not declared insecure", "problem registry-tls a$"},
		{`{}`, "failed", "task: unhealthy container: last probe exited with -1: Health check exceeded timeout (1s)", "--health-timeout 2m0s web"},
		{`{}`, "failed", "task: non-zero exit (137): out of memory", "--limit-memory 128M web"},
		{`{}`, "failed", "task: unhealthy container: last probe exited with 1: out of memory", "--health-start-period 1m0s web"},
		{`{}`, "failed", "task: unhealthy container: last probe exited with 127: curl: not found", "problem health-command"},
		{`{}`, "failed", "start task: exec /app: exec format error", "problem platform"},
		{`{}`, "preparing", "registry r.test has a certificate that is not trusted", "/etc/docker/certs.d/r.test/ca.crt"},
		{`{}`, "preparing", "registry r.test is unreachable", "problem registry $"},
		{`{}`, "preparing", "pull r.test/web: no space left on device", "problem disk a$"},
		{`{}`, "failed", "task: non-zero exit (255): exit code unknown: nobody saw the process end", "problem interrupted"},
		{`{}`, "preparing", "", "advice slow-start"},
		{`{"ContainerSpec":{"Ulimits":[{"Name":"nofile"}]}}`, "rejected", "ulimit nofile: the hard limit 9 is above", "--ulimit-rm nofile web"},
		{`{}`, "rejected", "bind source path does not exist: /not/in/the/spec", "problem start $"},
	} {
		w := newWorld()
		set(&w.web.Spec.TaskTemplate, c.spec)
		w.tasks = nil
		w.task(swarm.TaskState(c.state), c.err, time.Minute)
		w.paths["/tasks/t0"] = &w.tasks[0]
		for range 2 {
			for _, name := range []string{"web", "service/web", "web.1", "web.1.t0", "t0"} {
				a, err := Why(t.Context(), w.get, nil, name)
				if err != nil || len(a.Findings) != 1 || !strings.Contains(summary(a.Findings), c.want) {
					t.Fatalf("%s, %q, reworded %v: got %q, %v; want %q", name, c.err, w.reworded, summary(a.Findings), err, c.want)
				}
				if cause := Cause(w.web, w.tasks[0], w.nodes[0]); failed(w.tasks[0]) && cause != a.Findings[0].Cause {
					t.Errorf("%q: an alert says %q, and why says %q", c.err, cause, a.Findings[0].Cause)
				}
			}
			w.reword()
		}
	}
	for _, name := range []string{"", "..", "node/", "x/web", "node/web", "web.2", ".1", "nothing"} {
		if _, err := Why(t.Context(), newWorld().get, nil, name); !errdefs.IsNotFound(err) && !errdefs.IsInvalidArgument(err) {
			t.Errorf("%q: got %v", name, err)
		}
	}
}

func TestCommandsKeepTextAsText(t *testing.T) {
	for _, word := range []string{"", "a b", "it's", "a$(echo b)c", "a`echo b`c", "a;b", "{}", "*", "~", "a\nb", `a\`, "#a", "ü"} {
		line := run("printf '%s|%s' {} {}", word, "end").Command
		if got, err := exec.Command("sh", "-c", line).Output(); err != nil || string(got) != word+"|end" {
			t.Errorf("%s: got %q, %v", line, got, err)
		}
	}
	if line := run("echo {}", need("NOT_SET")).Command; exec.Command("sh", "-c", line).Run() == nil {
		t.Errorf("%s runs without the value", line)
	}
}

func TestBundleKeepsNothingPrivate(t *testing.T) {
	for err, left := range map[string]string{
		"unhealthy container: last probe exited with 1: hush-file": "unhealthy", `exec: "hush-\"command": not found`: "exec:",
		"cannot use hush-env": "cannot use", `template "hush{{" cannot be expanded`: "template",
		"mount with password=hush-mount failed": "mount with", "task: non-zero exit (1): hush-output": "exited",
	} {
		w := newWorld()
		set(&w.web, `{"UpdateStatus":{"State":"rollback_completed","Message":"hush-old"},"Spec":{"Labels":{"a":"hush-label"},"TaskTemplate":{"LogDriver":{"Options":{"token":"hush-log"}},
			"ContainerSpec":{"TTY":true,"Env":["PASSWORD=hush-env"],"Command":["hush-\"command"],"Mounts":[{"VolumeOptions":{"DriverConfig":{"Options":{"o":"rw,password=hush-mount"}}}}]}}}}`)
		w.task("failed", err, 0)
		w.paths["/tasks/t1/logs"] = "hush-line"
		if b := w.doctor(t, true).Bundle; bytes.Contains(b, []byte("hush")) || !bytes.Contains(b, []byte("PASSWORD")) || !bytes.Contains(b, []byte(`"Error":"`+left)) {
			t.Errorf("%s: %s", err, b)
		}
	}
}
