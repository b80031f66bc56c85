package stack

import (
	"strings"
	"testing"
)

func TestABadPortIsLocated(t *testing.T) {
	const goodPorts = "ports:\n      - {target: 81}\n      - 443:443\n      - "

	for _, c := range []struct{ name, rest, want string }{
		{"a published port that is too large", `"80800:80"`, "a.yml:7: services.web.ports.2: invalid hostPort: 80800: want "},
		{"a name for the target", "80:http", "a.yml:7: services.web.ports.2: invalid containerPort: http: want "},
		{"a misspelled protocol", "80:80/tpc", "a.yml:7: services.web.ports.2: invalid proto: tpc: want "},
		{"another error comes first", "80:http\n    command: ${X:?}", "a.yml:8: "},
	} {
		t.Run(c.name, func(t *testing.T) {
			source := sourceOfText(t, webService+goodPorts+c.rest)

			_, composeErr := source.ReadCompose(t.Context(), "shop")
			_, dockerErr := source.ReadDocker("shop")

			for reader, err := range map[string]error{"compose": composeErr, "docker": dockerErr} {
				if err == nil || !strings.HasPrefix(err.Error(), c.want) {
					t.Errorf("the reader %s returns %v, want %q", reader, err, c.want)
				}
			}
		})
	}
}
