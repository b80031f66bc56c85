package dispatcher

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/hostname"
	"skein/manager/store"
)

func TestStableHostnamesOnlyWithoutOverlap(t *testing.T) {
	const (
		named      = `"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":"data"}]}}`
		perSlot    = `"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":"data{{.Task.Slot}}"}]}}`
		remote     = `"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":"data","VolumeOptions":{"DriverConfig":{"Name":"nas"}}}]}}`
		three      = `"Mode":{"Replicated":{"Replicas":3}}`
		startFirst = `"UpdateConfig":{"Order":"start-first"}`
	)
	const always, withAnonymousData, never = "always", "with anonymous data", "never"

	for _, test := range []struct {
		name   string
		fields []string
		want   string
	}{
		{"an image's volume", nil, always},
		{"replicas", []string{named, three}, always},
		{"start-first", []string{named, three, startFirst}, withAnonymousData},
		{"start-first with an image's volume", []string{startFirst}, withAnonymousData},
		{"start-first, but a sole writer", []string{named, startFirst}, always},
		{"start-first, but a volume for each slot", []string{perSlot, three, startFirst}, always},
		{"start-first, but members", []string{three, startFirst, `"Labels":{"skein.member-of":"db"}`}, always},
		{"start-first with many writers", []string{named, startFirst, `"Labels":{"skein.volume.writers":"many"}`}, never},
		{"start-first rollbacks", []string{`"RollbackConfig":{"Order":"start-first"}`}, withAnonymousData},
		{"start-first drains", []string{`"Labels":{"skein.drain.order":"start-first"}`}, withAnonymousData},
		{"a canary", []string{named, three, `"Labels":{"skein.canary":"on"}`}, never},
		{"runs anywhere", []string{named, `"Labels":{"skein.volume.home":"off"}`}, never},
		{"a remote volume", []string{remote}, always},
		{"replicas on a remote volume", []string{remote, three}, never},
		{"those without rebalancing", []string{remote, three, `"Labels":{"skein.rebalance":"off"}`}, always},
		{"global", []string{remote, `"Mode":{"Global":{}}`}, always},
		{"start-first replicas with an image's volume", []string{three, startFirst}, withAnonymousData},
		{"a canary of one replica", []string{`"Labels":{"skein.canary":"on"}`}, withAnonymousData},
	} {
		t.Run(test.name, func(t *testing.T) {
			spec := markedSpec()
			if err := json.Unmarshal([]byte("{"+strings.Join(test.fields, ",")+"}"), spec); err != nil {
				t.Fatal(err)
			}

			task := hostname.Task{Service: spec.Name, ServiceLabels: labelsForNodes(spec), Container: spec.TaskTemplate.ContainerSpec, Slot: 1}
			withData := task
			withData.HasAnonymousData = true

			got := never
			if hostname.Of(task) != "" {
				got = always
			} else if hostname.Of(withData) != "" {
				got = withAnonymousData
			}
			if got != test.want {
				t.Errorf("a task has a stable name: %s, want %s", got, test.want)
			}
			if spec.Labels[hostname.Label] == "" {
				t.Error("the stored spec has lost its mark")
			}
		})
	}
}

func TestStableHostnameResolves(t *testing.T) {
	svc := &store.Service{ServiceRecord: &api.ServiceRecord{Name: "shop_db"}, Revs: map[uint64]*swarm.ServiceSpec{1: markedSpec()}}
	if names := taskNames(&store.Task{Slot: 2, Revision: 1}, svc, &store.Node{}); !slices.Contains(names, "shop-db-2") {
		t.Errorf("the task has the names %v", names)
	}
}

func TestWhichServicesResolveToTheirVIPAlone(t *testing.T) {
	for _, test := range []struct {
		name, spec string
		want       bool
	}{
		{"a service with a VIP", `{}`, true},
		{"a member of a set", `{"Labels":{"skein.member-of":"db"}}`, false},
		{"dnsrr", `{"EndpointSpec":{"Mode":"dnsrr"}}`, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			svc := &store.Service{ServiceRecord: &api.ServiceRecord{Name: "db"}}
			if err := json.Unmarshal([]byte(test.spec), &svc.Spec); err != nil {
				t.Fatal(err)
			}
			svc.Spec.TaskTemplate.Networks = []swarm.NetworkAttachmentConfig{{Target: "back"}}

			if got := serviceRecords(svc, nil)["back"].VipOnly; got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}

func markedSpec() *swarm.ServiceSpec {
	return &swarm.ServiceSpec{
		Annotations:  swarm.Annotations{Name: "shop_db", Labels: map[string]string{hostname.Label: hostname.BySlot}},
		TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{}},
	}
}
