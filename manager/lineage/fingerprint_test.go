package lineage

import (
	"encoding/json"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/specfields"
)

func TestDefaultsReplaceNoTask(t *testing.T) {
	const base = `{"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume"}]}},"EndpointSpec":{"Ports":[{"TargetPort":80}]}}`
	with := func(patch string) string {
		var spec swarm.ServiceSpec
		for _, text := range []string{base, "{" + patch + "}"} {
			if err := json.Unmarshal([]byte(text), &spec); err != nil {
				t.Fatal(err)
			}
		}
		before, sum := string(EncodeSpec(spec)), specfields.Fingerprint(&spec)
		if string(EncodeSpec(spec)) != before {
			t.Errorf("%s: the spec was written to", patch)
		}
		return sum
	}
	task := func(s string) string { return `"TaskTemplate":{` + s + `}` }
	container := func(s string) string { return task(`"ContainerSpec":{` + s + `}`) }
	for patch, equal := range map[string]bool{
		task(`"Runtime":"container","Resources":{"Limits":{},"Reservations":{}},"Placement":{},"Networks":[]`): true,
		task(`"RestartPolicy":{"Condition":"any","Delay":5000000000,"MaxAttempts":0}`):                         true,
		container(`"StopGracePeriod":10000000000,"DNSConfig":{},"Init":false,"Isolation":"default","Env":[]`):  true,
		container(`"Healthcheck":{},"Privileges":{"Seccomp":{"Mode":"default"}}`):                              true,
		container(`"Mounts":[{"VolumeOptions":{"Labels":{"skein.volume.stack":"shop"}}}]`):                     true,
		`"EndpointSpec":{"Mode":"vip","Ports":[{"Protocol":"tcp","PublishMode":"ingress"}]}`:                   true,

		task(`"RestartPolicy":{"Delay":0}`):        false,
		task(`"Resources":{"SwapBytes":0}`):        false,
		task(`"Resources":{"MemorySwappiness":0}`): false,
		task(`"ForceUpdate":1`):                    false,
		container(`"StopGracePeriod":0`):           false,
		container(`"Labels":{"a":""}`):             false,
		container(`"Init":true`):                   false,
	} {
		if got := with(patch) == with(""); got != equal {
			t.Errorf("%s: same tasks: %v, want %v", patch, got, equal)
		}
	}
}
