package migrate

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/moby/moby/api/types/swarm"
)

const service = `{"ID": "1", "Spec": {"Name": "shop_db", "Labels": {"com.docker.stack.namespace": "shop", "a.b": "c"}, "Mode": {"Replicated": {"Replicas": 0}},
	"UpdateConfig": {"Parallelism": 0, "MaxFailureRatio": 0.25, "Monitor": 5000000000}, "EndpointSpec": {"Mode": "vip", "Ports": [{"TargetPort": 1, "PublishedPort": 2}]},
	"TaskTemplate": {"Resources": {"Limits": {"NanoCPUs": 1500000000, "MemoryBytes": 9007199254740992}}, "Placement": {"Preferences": [{"Spread": {"SpreadDescriptor": "node.labels.zone"}}]},
		"ContainerSpec": {"Image": "db:1", "Env": ["A=$HOME ${B}", "N=010"], "Args": ["true", "null"], "Sysctls": {"net.core.somaxconn": "9"}, "Hosts": ["::1 x y"],
			"Privileges": {"CredentialSpec": {"File": "f"}}, "Secrets": [{"SecretName": "key.pem", "SecretID": "s", "File": {"Name": "k", "UID": "0", "GID": "0", "Mode": 288}}],
			"Mounts": [{"Type": "volume", "Source": "shop_pg", "Target": "/a"}, {"Type": "volume", "Source": "other", "Target": "/b"}, {"Type": "bind", "Source": "/srv", "Target": "/c"},
				{"Type": "volume", "Source": "nfs", "Target": "/d", "VolumeOptions": {"DriverConfig": {"Options": {"type": "nfs"}}}}, {"Type": "tmpfs", "Target": "/e"}]}}}}`

// What is written means to Compose what it meant to Swarm, and the rest is named.
func TestConversion(t *testing.T) {
	var from swarm.Service
	if err := json.Unmarshal([]byte(service), &from); err != nil {
		t.Fatal(err)
	}
	s, dir := newStack("shop"), t.TempDir()
	s.convertService(&inventory{}, from)
	if _, err := s.write(dir); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "shop", composeFile)
	options, err := cli.NewProjectOptions([]string{file})
	if err != nil {
		t.Fatal(err)
	}
	project, err := options.LoadProject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	text, _ := json.Marshal(project.Services["db"])
	for _, want := range []string{`"A":"$HOME ${B}"`, `"N":"010"`, `["true","null"]`, `"replicas":0`, `"parallelism":0`, `"max_failure_ratio":0.25`, `"monitor":"5s"`, `"cpus":1.5`,
		`"memory":"9007199254740992"`, `"net.core.somaxconn":"9"`, `"y=::1"`, `"labels":{"a.b":"c"}`, `"spread":"node.labels.zone"`, `"mode":"0440"`, `"published":"2"`} {
		if !strings.Contains(string(text), want) {
			t.Errorf("%s is not in %s", want, text)
		}
	}
	if v := project.Volumes; v["pg"].Name != "shop_pg" || v["other"].Name != "other" || v["nfs"].DriverOpts["type"] != "nfs" || len(s.volumes) != 2 {
		t.Errorf("volumes %v, of which %d are copied", v, len(s.volumes))
	}
	if want := []string{"db: it binds /srv of its host, which is not copied: put that on the nodes", "db: the files of volume nfs are not copied: it has a driver or options of its own",
		"db: TaskTemplate.ContainerSpec.Privileges.CredentialSpec.File is left out"}; !slices.Equal(s.notes, want) {
		t.Errorf("notes %q", s.notes)
	}

	if err := os.WriteFile(file, []byte("edited"), 0o600); err != nil {
		t.Fatal(err)
	}
	kept, err := s.write(dir)
	if now, _ := os.ReadFile(file); err != nil || !kept || string(now) != "edited" {
		t.Errorf("an edited file has become %q, %v", now, err)
	}
}
