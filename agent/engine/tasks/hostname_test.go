package tasks

import (
	"encoding/json"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/hostname"
	"skein/runtime/image"
)

func markedTask() *api.Assignment {
	return &api.Assignment{ServiceName: "shop_db", Slot: 1, ServiceLabelsJson: []byte(`{"io.skein.stack.hostname":"slot"}`)}
}

func TestStableHostname(t *testing.T) {
	for _, test := range []struct {
		name, spec   string
		hasLocalData bool
		want         string
	}{
		{"local data", `{"ContainerSpec":{}}`, true, "shop-db-1"},
		{"a cluster volume", `{"ContainerSpec":{"Mounts":[{"Type":"cluster","Source":"disk"}]}}`, false, "shop-db-1"},
		{"no volume", `{"ContainerSpec":{"Mounts":[{"Type":"tmpfs"}]}}`, false, ""},
		{"its own name", `{"ContainerSpec":{"Hostname":"db"}}`, true, "db"},
		{"the node's network", `{"ContainerSpec":{},"Networks":[{"Target":"host"}]}`, true, ""},
		{"the node's name", `{"ContainerSpec":{"Labels":{"skein.run":"--uts host"}}}`, true, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			task := &controller{a: markedTask()}
			if err := json.Unmarshal([]byte(test.spec), &task.spec); err != nil {
				t.Fatal(err)
			}
			req, err := task.request()
			if err != nil {
				t.Fatal(err)
			}

			task.setStableHostname(req, test.hasLocalData)
			if req.Config.Hostname != test.want {
				t.Errorf("got %q, want %q", req.Config.Hostname, test.want)
			}
		})
	}
}

func TestStableHostnameOfAStartFirstService(t *testing.T) {
	for _, test := range []struct {
		name, container, imageVolume, want string
	}{
		{"an image's volume", `{}`, "/var/lib/rabbitmq", "shop-db-1"},
		{"an anonymous volume in the file", `{"Mounts":[{"Type":"volume","Target":"/data"}]}`, "", "shop-db-1"},
		{"an image's volume beside a shared one", `{"Mounts":[{"Type":"volume","Source":"files","Target":"/files"}]}`, "/data", "shop-db-1"},
		{"a shared volume over the image's", `{"Mounts":[{"Type":"volume","Source":"files","Target":"/data"}]}`, "/data", ""},
		{"a cache", `{}`, "/var/cache/nginx", ""},
		{"no volume", `{}`, "", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			task := &controller{a: markedTask()}
			task.a.ServiceLabelsJson, _ = json.Marshal(map[string]string{
				hostname.LabelIfAnonymousData: hostname.BySlot, "io.skein.stack.reader": "compose",
			})
			if err := json.Unmarshal([]byte(`{"ContainerSpec":`+test.container+`}`), &task.spec); err != nil {
				t.Fatal(err)
			}
			req, err := task.request()
			if err != nil {
				t.Fatal(err)
			}

			var img image.Image
			if test.imageVolume != "" {
				img.Config.Config.Volumes = map[string]struct{}{test.imageVolume: {}}
			}
			req.HostConfig.Mounts = task.withSlotVolumes(req.HostConfig, img)

			task.setStableHostname(req, len(req.HostConfig.Mounts) > 0)
			if req.Config.Hostname != test.want {
				t.Errorf("got %q, want %q", req.Config.Hostname, test.want)
			}
		})
	}
}

func TestRehearsalHasTheStableHostname(t *testing.T) {
	req, _, err := Rehearsal(markedTask(), swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{}}, "node", nil)
	if err != nil || req.Config.Hostname != "shop-db-1" {
		t.Errorf("got %+v, %v", req.Config, err)
	}
}
