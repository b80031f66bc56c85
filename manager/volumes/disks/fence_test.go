package disks_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes/disks"
)

func TestFenceOfDriver(t *testing.T) {
	for _, test := range []struct {
		name     string
		declared volume.Fence
		attaches bool
		want     volume.Fence
	}{
		{"ebs.csi.aws.com", "", true, volume.FenceDetach},
		{"ebs.csi.aws.com", volume.FenceLease, true, volume.FenceLease},
		{"rbd.csi.ceph.com", "", true, volume.FenceLease},
		{"", "", true, volume.FenceLease},
		{"san.example.com", volume.FenceDetach, true, volume.FenceDetach},
		{"nfs.csi.k8s.io", volume.FenceDetach, false, volume.FenceLease},
	} {
		if got := disks.FenceOfDriver(test.name, test.declared, test.attaches); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

func TestBeforeTakeover(t *testing.T) {
	// Every release has stored the attachment of an attaching driver like this, whatever its detach does.
	const attached = `{"Node": "a", "PluginNode": "a", "Fences": true}`
	const unprobed, detach, lease = volume.Fence(""), volume.FenceDetach, volume.FenceLease
	for name, test := range map[string]struct {
		attachment, access string
		running, ended     []volume.Fence // controllers
		confirmed, removed bool
		want               disks.Precondition
	}{
		"a cloud disk":                 {attachment: attached, running: []volume.Fence{detach}, want: disks.Nothing},
		"an unknown driver":            {attachment: attached, running: []volume.Fence{lease}, confirmed: true, want: disks.LeaseEnds},
		"probed by an older version":   {attachment: attached, running: []volume.Fence{unprobed}, confirmed: true, want: disks.LeaseEnds},
		"the controllers disagree":     {attachment: attached, running: []volume.Fence{detach, lease}, confirmed: true, want: disks.LeaseEnds},
		"an ended controller differs":  {attachment: attached, running: []volume.Fence{detach}, ended: []volume.Fence{unprobed}, want: disks.Nothing},
		"the controller restarts":      {attachment: attached, ended: []volume.Fence{detach}, want: disks.Nothing},
		"the controller is removed":    {attachment: attached, want: disks.NodeRemoved},
		"the lease is not confirmed":   {attachment: attached, running: []volume.Fence{lease}, want: disks.NodeRemoved},
		"a person removed the node":    {attachment: attached, running: []volume.Fence{lease}, removed: true, want: disks.Nothing},
		"a removed node has a lease":   {attachment: attached, running: []volume.Fence{lease}, confirmed: true, removed: true, want: disks.LeaseEnds},
		"mounted without an attach":    {attachment: `{"Node": "a", "PluginNode": "a"}`, running: []volume.Fence{detach}, want: disks.NodeRemoved},
		"the node died while mounting": {attachment: `{"Node": "a", "PluginNode": "a", "Fences": true, "NeverPublished": true}`, want: disks.Nothing},
		"all may write":                {attachment: attached, access: `"Scope": "multi", "Sharing": "all"`, want: disks.Nothing},
		"none may write":               {attachment: attached, access: `"Sharing": "readonly"`, want: disks.Nothing},
	} {
		v := newView()
		for i, fence := range append(test.running, test.ended...) {
			id := fmt.Sprint("controller", i)
			if i < len(test.running) {
				v.tasks[id] = &store.Task{NodeID: "b", State: api.TaskRunning}
			}
			v.apply(disks.Plugins.Put("d/b/"+id, disks.Plugin{Task: id, Node: "b", Controller: &disks.Controller{Attaches: true, Fence: fence}}))
		}
		if test.removed {
			v.removed = "a"
		}
		var a disks.Attachment
		if err := json.Unmarshal([]byte(test.attachment), &a); err != nil {
			t.Fatal(err)
		}
		d := disk(t, "v", `{"AccessMode": {`+test.access+`}}`)
		if got := d.BeforeTakeover(v, &a, test.confirmed); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}
