package drive

import (
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/feature/deploy/ledger"
	"skein/manager/lineage"
)

func TestRepeatingAnEdit(t *testing.T) {
	labels := func(pairs string) string { return `"Labels":{` + pairs + `}` }
	ports := func(list string) string { return `"EndpointSpec":{"Mode":"vip","Ports":[` + list + `]}` }
	const (
		http   = `{"Protocol":"tcp","TargetPort":80,"PublishedPort":8080,"PublishMode":"ingress"}`
		moved  = `{"Protocol":"tcp","TargetPort":3000,"PublishedPort":8080,"PublishMode":"ingress"}`
		admin  = `{"Protocol":"tcp","TargetPort":90,"PublishedPort":9090,"PublishMode":"ingress"}`
		dnsrr  = `"EndpointSpec":{"Mode":"dnsrr"}`
		listed = `"skein.routes":"a.test"`
		first  = `"skein.routes.0.host":"a.test"`
	)

	for _, c := range []struct {
		name                            string
		earlier, deployed, edited, want string
	}{
		{"no edit", labels(`"a":"1"`), labels(`"a":"2","b":"2"`), labels(`"a":"2","b":"2"`), labels(`"a":"1"`)},
		{"a label is added", labels(`"a":"1"`), labels(`"a":"2"`), labels(`"a":"2","b":""`), labels(`"a":"1","b":""`)},
		{"a label is removed", labels(`"a":"1","b":"1"`), labels(`"a":"2","b":"1"`), labels(`"a":"2"`), labels(`"a":"1"`)},
		{"the deploy's label is changed", labels(`"a":"1"`), labels(`"a":"2"`), labels(`"a":"3"`), labels(`"a":"3"`)},
		{"scaling is left to the settings", `"Mode":{"Replicated":{"Replicas":1}}`, `"Mode":{"Replicated":{"Replicas":2}}`, `"Mode":{"Replicated":{"Replicas":3}}`, `"Mode":{"Replicated":{"Replicas":1}}`},
		{"a cron job gets more tasks", `"Mode":{"ReplicatedJob":{}}`, `"Mode":{"ReplicatedJob":{}}`, `"Mode":{"ReplicatedJob":{"MaxConcurrent":2}}`, `"Mode":{"ReplicatedJob":{"MaxConcurrent":2}}`},

		{"routes are only spelled anew", labels(listed), labels(`"skein.routes":"b.test"`), labels(`"skein.routes.0.host":"b.test"`), labels(listed)},
		{
			"a route is added beside the deploy's",
			labels(listed), labels(`"skein.routes":"b.test"`),
			labels(`"skein.routes.0.host":"c.test","skein.routes.0.allow":"10.0.0.0/8","skein.routes.1.host":"b.test"`),
			labels(first + `,"skein.routes.1.host":"c.test","skein.routes.1.allow":"10.0.0.0/8"`),
		},
		{
			"a route gets an option",
			labels(listed), labels(first + `,"skein.routes.0.port":"3000"`), labels(first + `,"skein.routes.0.port":"3000","skein.routes.0.timeout":"9s"`),
			labels(first + `,"skein.routes.0.timeout":"9s"`),
		},
		{"the deploy's own route goes with its options", labels(`"a":"1"`), labels(listed), labels(first + `,"skein.routes.0.timeout":"9s"`), labels(`"a":"1"`)},
		{"a route is removed", labels(`"a":"1",` + first + `,"skein.routes.0.port":"81"`), labels(`"a":"1",` + first), labels(`"a":"1"`), labels(`"a":"1"`)},
		{"an allowlist is left to revise", labels(listed), labels(listed), labels(first + `,"skein.routes.0.allow":"10.0.0.0/8"`), labels(listed)},
		{
			"an option needs one of the deploy",
			labels(listed), labels(first + `,"skein.routes.0.max-concurrency":"4"`),
			labels(first + `,"skein.routes.0.max-concurrency":"4","skein.routes.0.queue-timeout":"9s"`), labels(listed),
		},

		{"a password of all routes is left to revise", labels(listed + `,"skein.routes.password":"a:x"`), labels(listed + `,"skein.routes.password":"a:x"`), labels(listed), labels(listed + `,"skein.routes.password":"a:x"`)},
		{"an option of all routes", labels(listed), labels(first), labels(first + `,"skein.routes.timeout":"9s"`), labels(first + `,"skein.routes.timeout":"9s"`)},
		{"a label that the deploy has added is changed", labels(`"a":"1"`), labels(`"b":"1"`), labels(`"b":""`), labels(`"a":"1","b":""`)},

		{"a port is added", ports(http), ports(moved), ports(admin + "," + moved), ports(http + "," + admin)},
		{"a port is removed", ports(http + "," + admin), ports(moved + "," + admin), ports(moved), ports(http)},
		{"the defaults of ports are spelled out", ports(http), `"EndpointSpec":{"Ports":[{"TargetPort":3000,"PublishedPort":8080}]}`, ports(moved), ports(http)},
		{"the mode excludes the earlier ports", ports(http), ports(""), dnsrr, dnsrr},

		{
			"an update setting",
			`"UpdateConfig":{"Parallelism":2}`, `"UpdateConfig":{"Parallelism":5}`, `"UpdateConfig":{"Parallelism":5,"Order":"start-first"}`,
			`"UpdateConfig":{"Parallelism":2,"Order":"start-first","FailureAction":"pause","Monitor":5000000000}`,
		},
		{"the defaults of rollbacks are spelled out", ``, ``, `"RollbackConfig":{"Parallelism":1,"FailureAction":"pause","Order":"stop-first"}`, ``},
	} {
		t.Run(c.name, func(t *testing.T) {
			spec := func(members string) *swarm.ServiceSpec { return lineage.DecodeSpec([]byte("{" + members + "}")) }

			got := edit{before: spec(c.deployed), after: spec(c.edited)}.repeatOn(spec(c.earlier))
			if differences := ledger.ChangedFields(spec(c.want), got); differences != nil {
				t.Errorf("the result differs: %s", ledger.Encode(differences))
			}
		})
	}
}
