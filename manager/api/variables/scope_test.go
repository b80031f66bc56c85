package variables

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
)

func TestScopeOutlastsTheLine(t *testing.T) {
	key := func(service, text string) []project.Use {
		return []project.Use{{Kind: project.UseEnv, Object: service, Key: "KEY", Text: []string{text}}}
	}
	for name, row := range map[string]struct {
		before, after []project.Use
		have, want    string
	}{
		"never named":         {nil, nil, "", "KEY=live"},
		"reference deleted":   {key("api", "${KEY}"), nil, "", ""},
		"key deleted":         {key("api", "test"), nil, "", ""},
		"key stays":           {key("web", "test"), key("web", "test"), "KEY=test", "KEY=live"},
		"another's key stays": {key("api", "${KEY}"), key("web", "test"), "KEY=test", "KEY=test"},
		"an earlier value":    {key("api", "${KEY}"), key("web", "test"), "KEY=leaked", "KEY=live"},
	} {
		set := map[string]string{"KEY": "live"}
		container := &swarm.ContainerSpec{Env: strings.Fields(row.have)}
		App{
			Source:   project.Source{Uses: row.after},
			Scopes:   App{Source: project.Source{Uses: row.before}}.ScopesOf(set),
			Services: map[string]*swarm.ServiceSpec{"web": {TaskTemplate: swarm.TaskSpec{ContainerSpec: container}}},
		}.Apply(set, []string{"KEY"})
		if got := strings.Join(container.Env, " "); got != row.want {
			t.Errorf("%s: web has %q, want %q", name, got, row.want)
		}
	}
}
