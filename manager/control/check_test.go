package control_test

import (
	"encoding/json"
	"maps"
	"slices"
	"testing"

	"skein/manager/api/project"
	"skein/manager/control"
)

func TestCheck(t *testing.T) {
	var c project.Check
	err := json.Unmarshal([]byte(`{
		"Services": {
			"good": {"Name": "web", "TaskTemplate": {"ContainerSpec": {"Image": "app", "Secrets": [{"SecretName": "key", "File": {"Name": "key", "UID": "0", "GID": "0"}}]}}},
			"name": {"Name": "no name", "TaskTemplate": {"ContainerSpec": {"Image": "app"}}},
			"reference": {"TaskTemplate": {"ContainerSpec": {"Image": "app", "Secrets": [null], "Configs": [null]}}},
			"null": null
		},
		"Networks": {"good": {"Name": "front"}, "driver": {"Name": "back", "Driver": "macvlan"}, "null": null}
	}`), &c)
	if err != nil {
		t.Fatal(err)
	}
	refused := control.Check(c)
	if got := slices.Sorted(maps.Keys(refused.Services)); !slices.Equal(got, []string{"name", "null", "reference"}) {
		t.Errorf("refused services: %q", refused.Services)
	}
	if got := slices.Sorted(maps.Keys(refused.Networks)); !slices.Equal(got, []string{"driver", "null"}) {
		t.Errorf("refused networks: %q", refused.Networks)
	}
}
