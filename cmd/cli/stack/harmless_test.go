package stack

import "testing"

func TestHarmlessKeysShareALine(t *testing.T) {
	inDir(t, "a.yml", `services:
  web: {image: a, container_name: web, mac_address: "02:00:00:00:00:01", volumes: ["/srv:/srv:z"]}
  job: {image: a, container_name: job, depends_on: {web: {condition: service_started, restart: true}}}
  agent: {image: a, attach: false, deploy: {mode: global}}
networks: {default: {driver: bridge}}`)
	d, _, _ := prepared(t, testCluster(), Options{})

	each := []string{"web.container_name: ignored", "agent.attach: ignored", "!no action"}
	for _, c := range []struct {
		name          string
		brief, strict bool
		want          []string
	}{
		{name: "brief", brief: true, want: []string{"needed: :z and :Z, attach, container_name, depends_on.restart, driver: bridge\n", "!web.container_name"}},
		{name: "verbose", want: each},
		{name: "strict", brief: true, strict: true, want: each},
	} {
		t.Run(c.name, func(t *testing.T) {
			d.Brief = c.brief
			d.Strict = c.strict
			contains(t, d.describeIgnored(), append(c.want, "web.mac_address: ignored")...)
		})
	}
}
