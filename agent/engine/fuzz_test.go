package engine

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"

	"skein/agent/api/dockerapi"
)

// FuzzCreate: whatever a client wishes, the container is refused or made, described and removed.
func FuzzCreate(f *testing.F) {
	for _, s := range []string{
		`{"Image":"busybox","HostConfig":{}}`, `{"Image":"busybox","HostConfig":null,"Volumes":{"":{},"/x":{},"rel":{}},"ExposedPorts":{"80/tcp":{}},"Env":["","=","A"],"StopSignal":"99"}`,
		`{"Image":"busybox","User":"4294967296:x","HostConfig":{"Binds":["a:/b","/a:/b:ro,z","::","a"],"PortBindings":{"80/tcp":[{"HostPort":"x"},{"HostIp":"1.2.3.4","HostPort":"70000"}]},"Memory":-1,"NanoCpus":-1,"PidsLimit":-7,"Ulimits":[{"Name":"","Hard":-1}],"Tmpfs":{"":"size=x"},"Mounts":[{"Type":"tmpfs","Target":"/","TmpfsOptions":{"SizeBytes":-1,"Mode":99999}}],"SecurityOpt":["seccomp={","x"],"Sysctls":{"a\nb":"c"},"NetworkMode":"container:","IpcMode":"container:x","RestartPolicy":{"Name":"on-failure","MaximumRetryCount":-1},"LogConfig":{"Type":"json-file","Config":{"max-size":"-1"}},"Devices":[{}],"Dns":["x"],"ExtraHosts":["a"],"ShmSize":-1,"GroupAdd":[""],"CapAdd":["ALL",""],"Links":["a"],"VolumesFrom":["x:y"],"CpusetCpus":"0-","OomScoreAdj":5000}}`,
		`{"Image":"busybox","Healthcheck":{"Test":["CMD-SHELL"],"Interval":-1},"Hostname":"a/b","Domainname":"` + strings.Repeat("x", 300) + `","WorkingDir":"x","NetworkingConfig":{"EndpointsConfig":{"bridge":{"IPAMConfig":{"IPv4Address":"1.2.3.4"},"Aliases":[""]},"":null}}}`,
	} {
		f.Add([]byte(s), "name")
	}
	f.Fuzz(func(t *testing.T, b []byte, name string) {
		var req container.CreateRequest
		if json.Unmarshal(b, &req) != nil {
			return
		}
		x := newBench(t)
		out, err := x.e.ContainerCreate(t.Context(), name, req, "")
		if err != nil {
			return
		}
		in, err := x.e.inspector.ContainerInspect(t.Context(), out.ID, false)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := json.Marshal(in); err != nil {
			t.Fatal(err)
		}
		if err := x.e.ContainerRemove(t.Context(), out.ID, true, true); err != nil {
			t.Fatal(err)
		}
		if l, err := x.e.inspector.ContainerList(t.Context(), dockerapi.ListOptions{All: true}); err != nil || len(l) != 0 {
			t.Errorf("left: %v %v", l, err)
		}
	})
}
