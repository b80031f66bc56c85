package access

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api"
)

func exposedValues(stack string) (*api.FeatureReply, error) {
	switch stack {
	case "leaderless":
		return nil, errdefs.ErrUnavailable
	case "older":
		return nil, errdefs.ErrNotFound
	}
	return &api.FeatureReply{Json: []byte(`{"Confidential": ["open", "opensesame"]}`)}, nil
}

func TestWhoMayUseVariables(t *testing.T) {
	const change, read = "POST /skein/stacks/shop/variables", "GET /skein/stacks/shop/record"
	for _, row := range []struct {
		role, grant, line string
		allowed           bool
	}{
		{"read:shop", "", read, false},
		{"deploy:shop--pr", "", read, false},
		{"deploy:shop", "", read, true},
		{"read:shop", "path:/srv", change, false},
		{"deploy:shop", "", change, false}, // a service of the stack binds /srv
		{"deploy:shop", "path:/srv", change, true},
	} {
		_, _, err := check(row.role, row.grant, row.line, `{"Set":{"A":"b"}}`)
		if row.allowed && err != nil || !row.allowed && !errdefs.IsPermissionDenied(err) {
			t.Errorf("%+v: %v", row, err)
		}
	}
}

func TestReadersSeeNoVariablesInCommands(t *testing.T) {
	for _, row := range []struct{ role, stack, want string }{
		{"read", "shop", "[redis --pass=<hidden>]"},
		{"deploy", "shop", "[redis --pass=opensesame]"},
		{"read", "leaderless", "[<hidden> <hidden>]"},
		{"read", "older", "[redis --pass=<hidden>]"}, // by the name of the flag,
	} {
		_, filter, err := check(row.role, "", "GET /services", "")
		if err != nil {
			t.Fatal(err)
		}
		var service Object
		text := fmt.Sprintf(`{"Spec":{"Labels":{%q:%q},"TaskTemplate":{"ContainerSpec":{"Args":["redis","--pass=opensesame"]}}}}`, api.StackLabel, row.stack)
		if err := json.Unmarshal([]byte(text), &service); err != nil {
			t.Fatal(err)
		}
		if !filter(service) || !strings.Contains(fmt.Sprint(service), row.want) {
			t.Errorf("%+v: got %v", row, service)
		}
	}
}

func TestTheRefusalOfAGrantHasNoVariables(t *testing.T) {
	const body = `{"Source":{"Values":{"DB_PASSWORD":"hunter2"}},"Services":[{"Spec":{"Name":"shop_db",
		"Labels":{"com.docker.stack.namespace":"shop","skein.backup.data.to":"target -phunter2 -aopensesame"},
		"TaskTemplate":{"ContainerSpec":{"Image":"db"}}}}]}`
	for query, want := range map[string]string{"": "-p(hidden) -a(hidden)", "?show-credentials": "-phunter2 -aopensesame"} {
		_, _, err := check("deploy:shop", "", "POST /skein/stacks/shop/plan"+query, body)
		if !errdefs.IsPermissionDenied(err) || !strings.Contains(err.Error(), want) || query == "" && strings.Contains(err.Error(), "hunter") {
			t.Errorf("%q: got %v, want %q", query, err, want)
		}
	}
}

func TestTheRefusalOfAGrantHasNoArguments(t *testing.T) {
	for _, setting := range []string{"dump", "load", "check"} {
		t.Run(setting, func(t *testing.T) {
			body := `{"Services":[{"Spec":{"Name":"shop_db","TaskTemplate":{"ContainerSpec":{"Image":"db"}},
				"Labels":{"com.docker.stack.namespace":"shop","skein.backup.data.` + setting + `":"mysql -pliteral"}}}]}`

			_, _, err := check("deploy:shop", "", "POST /skein/stacks/shop/plan", body)
			if !errdefs.IsPermissionDenied(err) || strings.Contains(err.Error(), "literal") {
				t.Errorf("got %v", err)
			}
		})
	}
}
