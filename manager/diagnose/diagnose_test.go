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
	"skein/runtime/reason"
)

// world is the API of three healthy managers a, b and c, with one task of the service web on a.
type world struct {
	nodes   []swarm.Node
	reports map[string]*checkup.Report
	web     swarm.Service
	tasks   []api.Task
	paths   map[string]any // an error, JSON in a string, or what to encode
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

// crash adds a task whose program has exited with an error.
func (w *world) crash(age time.Duration) {
	w.taskWithReason(swarm.TaskStateFailed, "task: non-zero exit (1)", reason.Reason{Code: reason.Exited}, age)
}

func (w *world) taskWithReason(state swarm.TaskState, err string, why reason.Reason, age time.Duration) {
	w.task(state, err, age)
	w.tasks[len(w.tasks)-1].Reason = why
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
	planted, isPlanted := w.paths[path]
	if !isPlanted && strings.HasPrefix(path, "/skein/") {
		planted = "null" // an empty list
	}

	switch answer := planted.(type) {
	case nil:
		return nil, errdefs.ErrNotFound
	case error:
		return nil, answer
	case string:
		return io.NopCloser(strings.NewReader(answer)), nil
	default:
		b, err := json.Marshal(answer)
		return io.NopCloser(bytes.NewReader(b)), err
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
	w.tasks[0].Reason.Code = reason.Paused
	for _, name := range []string{"web", "web.1"} {
		a, err := Why(t.Context(), w.get, nil, name)
		if got := summary(a.Findings); err != nil || got != "problem paused a$ skein unpause c1" {
			t.Errorf("%s: %q, %v", name, got, err)
		}
		if name == "web" && !strings.HasPrefix(a.State, "0 of 1") {
			t.Errorf("the paused task counts as running: %q", a.State)
		}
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
			w.crash(ago + 20*time.Second)
			w.crash(ago + 10*time.Second)
			w.task("running", "", ago)
			if ago < time.Minute {
				w.paths["/skein/apps"] = `[{"Services":[{"ID":"web","Reasons":[{"Code":"crash-loop"}]}]}]`
			}
		}
	}
	reboots := func(w *world) {
		crashes(time.Second)(w)
		for i := range w.tasks[:2] {
			w.tasks[i].Reason.Cause = reason.ByNode
		}
	}
	unreachable := reason.HostUnreachable.About("c:2377").Mark(errdefs.ErrUnavailable)
	const blocked = `"Differences":[{"Table":"paths","Object":"c (fd00::3)","Reason":{"Code":"tunnel-blocked","Name":"[fd00::3]:4790","Node":"c"}}]`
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
		"daemon just ended":  {answers(checkup.Path+"/id-c", reason.ConnectionRefused.About("c:2377").Mark(errdefs.ErrUnavailable)), "problem refused c$ systemctl restart skein"},
		"port closed":        {answers(checkup.Path+"/id-c", unreachable), "problem firewall c$ iptables -I INPUT -p tcp --dport 2377 -j ACCEPT"},
		"wrong clock":        {answers(checkup.Path+"/id-c", reason.CertificateExpired.Mark(errdefs.ErrUnavailable)), "problem unchecked c$ timedatectl set-ntp true"},
		"no leader":          {answers("/nodes", reason.NoLeader.Mark(errdefs.ErrUnavailable)), "problem quorum $"},
		"no tunnels":         {func(w *world) { w.web.Endpoint.Ports = nil }, "advice unchecked $"},
		"list is not found":  {answers("/skein/tokens", errdefs.ErrNotFound), "problem unchecked $"},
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
			w.paths[checkup.Path+"/id-c"] = unreachable
		}, "problem node-down $\nproblem quorum-margin $"},
		"manager down": {func(w *world) {
			set(&w.nodes[2], `{"Status":{"State":"down"},"ManagerStatus":{"Reachability":"unreachable"}}`)
			w.paths[checkup.Path+"/id-c"] = errdefs.ErrUnavailable
		}, "problem node-down c$ systemctl restart skein\nproblem quorum-margin c$ systemctl restart skein"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			c.plant(w)
			if got := summary(w.doctor(t, false).Findings); got != c.want {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
		})
	}
}

func TestWhy(t *testing.T) {
	code := func(c reason.Code) reason.Reason { return reason.Reason{Code: c} }
	for _, c := range []struct {
		spec, state string
		why         reason.Reason
		want        string
	}{
		{`{"Resources":{"Reservations":{"NanoCPUs":3000000000}}}`, "pending", code(reason.NoCPU), "--reserve-cpu 2 web"},
		{`{"Resources":{"Reservations":{"MemoryBytes":2147483648}}}`, "pending", code(reason.NoMemory), "--reserve-memory 1024M web"},
		{`{"Placement":{"Constraints":["node.hostname == z"]}}`, "pending", code(reason.NoNode), "--constraint-rm 'node.hostname == z' web"},
		{`{"Placement":{"Constraints":["node.hostname==b","node.labels.x==$y"]}}`, "pending", code(reason.NoNode), "skein node update --label-add 'x=$y' b"},
		{`{}`, "pending", reason.Reason{Code: reason.VolumesApart, Volume: "x", Node: "a", Other: "b"}, "skein volume mv --from a x b"},
		{`{}`, "pending", reason.NoResource.About("gpu"), "--generic-resource-rm gpu web"},
		{`{}`, "pending", reason.NoHostPort.About("80/tcp"), "problem host-port"},
		{`{"Placement":{"MaxReplicas":1}}`, "pending", code(reason.MaxReplicas), "--replicas-max-per-node 2 web"},
		{`{}`, "pending", code(reason.NoPlatform), "problem platform"},
		{`{}`, "pending", reason.NoPlugin.About("nfs"), "problem plugin a$"},
		{`{}`, "pending", reason.NoPlugin.About("Cgroup memory"), "problem cgroups $ skein service update --limit-memory 0 web"},
		{`{}`, "pending", code(reason.NetworkIsFull), "problem network-full"},
		{`{"Placement":{"Constraints":["node.hostname==b"]}}`, "pending", reason.Reason{Code: reason.NoNode, Volume: "v", Node: "a"}, "skein volume mv --from a v b"},
		{`{"ContainerSpec":{"Mounts":[{"Source":"/a b"}]}}`, "rejected", reason.BindSource.About("/a b"), "a$ mkdir -p -- '/a b'"},
		{`{"ContainerSpec":{"Sysctls":{"net.x":"1"}}}`, "rejected", reason.Sysctl.About("net/x"), "--sysctl-rm net.x web"},
		{`{}`, "rejected", reason.PortTaken.About("80/tcp"), "problem port-taken"},
		{`{}`, "rejected", code(reason.UnknownUser), "--user 65534:65534 web"},
		{`{}`, "rejected", code(reason.CPULimit), "--limit-cpu 2 web"},
		{`{}`, "rejected", code(reason.LogDriver), "--log-driver json-file web"},
		{`{}`, "rejected", code(reason.Device), "problem device"},
		{`{}`, "rejected", code(reason.NoCommand), "problem command"},
		{`{"ContainerSpec":{"Command":["x"]}}`, "rejected", code(reason.CommandNotFound), "--entrypoint '' web"},
		{`{}`, "rejected", code(reason.CommandNotRun), "problem command"},
		{`{}`, "rejected", reason.ImagePlatform.About("linux/arm64"), "problem platform"},
		{`{}`, "rejected", code(reason.RegistryLogin), "problem registry-login"},
		{`{}`, "rejected", code(reason.ImageMissing), "problem image-missing"},
		{`{}`, "preparing", code(reason.RegistryPlain), "problem registry-tls a$"},
		{`{}`, "failed", code(reason.ProbeTimeout), "--health-timeout 2m0s web"},
		{`{}`, "failed", code(reason.OutOfMemory), "--limit-memory 128M web"},
		{`{}`, "failed", code(reason.Unhealthy), "--health-start-period 1m0s web"},
		{`{}`, "failed", code(reason.ProbeNotRun), "problem health-command"},
		{`{}`, "failed", code(reason.CommandPlatform), "problem platform"},
		{`{}`, "preparing", code(reason.RegistryCA), "/etc/docker/certs.d/r.test/ca.crt"},
		{`{}`, "preparing", code(reason.RegistryTrouble), "problem registry $"},
		{`{"ContainerSpec":{"Mounts":[{"Type":"image","Source":"files.skein.invalid/a","ImageOptions":{"Subpath":"project/d"}}]}}`,
			"preparing", reason.RegistryTrouble.About("files.skein.invalid/a"), "problem image-missing $ skein deploy"},
		{`{}`, "preparing", code(reason.DiskFull), "problem disk a$"},
		{`{}`, "failed", reason.Reason{Code: reason.Exited, Cause: reason.ByNode}, "problem interrupted"},
		{`{}`, "preparing", reason.Reason{}, "advice slow-start"},
		{`{"ContainerSpec":{"Ulimits":[{"Name":"nofile"}]}}`, "rejected", reason.Ulimit.About("nofile"), "--ulimit-rm nofile web"},
		{`{}`, "rejected", reason.BindSource.About("/not/in/the/spec"), "problem start $"},
	} {
		w := newWorld()
		set(&w.web.Spec.TaskTemplate, c.spec)
		w.tasks = nil
		text := ""
		if c.why.Code != "" {
			text = "any words"
		}
		w.taskWithReason(swarm.TaskState(c.state), text, c.why, time.Minute)
		w.paths["/tasks/t0"] = &w.tasks[0]
		for _, name := range []string{"web", "service/web", "web.1", "web.1.t0", "t0"} {
			a, err := Why(t.Context(), w.get, nil, name)
			if err != nil || len(a.Findings) != 1 || !strings.Contains(summary(a.Findings), c.want) {
				t.Fatalf("%s, %+v: got %q, %v; want %q", name, c.why, summary(a.Findings), err, c.want)
			}
			if cause := Cause(w.web, w.tasks[0], w.nodes[0]); failed(w.tasks[0]) && cause != a.Findings[0].Cause {
				t.Errorf("%+v: an alert says %q, and why says %q", c.why, cause, a.Findings[0].Cause)
			}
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
	for _, c := range []struct {
		code      reason.Code
		err, left string
	}{
		{reason.Unhealthy, "unhealthy container: last probe exited with 1: hush-file", "unhealthy"},
		{reason.CommandNotFound, `exec: "hush-\"command": not found`, "exec:"},
		{reason.Other, "cannot use hush-env", "cannot use"},
		{reason.Template, `template "hush{{" cannot be expanded`, "template"},
		{reason.Other, "mount with password=hush-mount failed", "mount with"},
		{reason.Exited, "task: non-zero exit (1): hush-output", "exited"},
		{"", "task: non-zero exit (1): hush-output", "other"},
	} {
		w := newWorld()
		set(&w.web, `{"UpdateStatus":{"State":"rollback_completed","Message":"hush-old"},"Spec":{"Labels":{"a":"hush-label"},"TaskTemplate":{"LogDriver":{"Options":{"token":"hush-log"}},
			"ContainerSpec":{"TTY":true,"Env":["PASSWORD=hush-env"],"Command":["hush-\"command"],"Mounts":[{"VolumeOptions":{"DriverConfig":{"Options":{"o":"rw,password=hush-mount"}}}}]}}}}`)
		w.taskWithReason("failed", c.err, reason.Reason{Code: c.code}, 0)
		w.paths["/tasks/t1/logs"] = "hush-line"
		if b := w.doctor(t, true).Bundle; bytes.Contains(b, []byte("hush")) || !bytes.Contains(b, []byte("PASSWORD")) || !bytes.Contains(b, []byte(`"Error":"`+c.left)) {
			t.Errorf("%s: %s", c.err, b)
		}
	}
}
