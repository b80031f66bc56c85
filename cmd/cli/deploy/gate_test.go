package deploy

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon/daemontest"
	"skein/manager/api/project"
)

func TestARefusalEndsWithTheCommandThatPasses(t *testing.T) {
	refusal := func(name string) project.PlanNotice {
		return project.PlanNotice{Severity: project.Warns, Text: "risk of " + name, Refuses: true, Allow: name}
	}
	type notices = []project.PlanNotice

	for _, test := range []struct {
		name    string
		args    []string
		notices notices
		want    string
	}{
		{"one name", []string{"deploy", "-y"}, notices{refusal("pg")}, "\n  skein deploy -y --allow pg"},
		{"a name at stake twice", []string{"apply"}, notices{refusal("pg"), refusal("a.test"), refusal("pg")}, "skein apply --allow pg --allow a.test"},
		{"words that need quotes", []string{"deploy", "-m", "a b"}, notices{refusal("/my data")}, "skein deploy -m 'a b' --allow '/my data'"},
		{"after the end of the flags", []string{"deploy", "--", "shop"}, notices{refusal("pg")}, "skein deploy --allow pg -- shop"},
		{"one refusal is final", []string{"deploy"}, notices{refusal("pg"), refusal("")}, "the managers say no: " + errdefs.ErrInvalidArgument.Error()},
	} {
		t.Run(test.name, func(t *testing.T) {
			defer func(args []string) { os.Args = args }(os.Args)
			os.Args = slices.Concat([]string{"/usr/bin/skein"}, test.args)
			cmd := &cobra.Command{Use: "skein"}
			cmd.SetContext(t.Context())
			cmd.SetIn(strings.NewReader("y\n")) // It is no terminal, so this answers nothing.

			applies := 0
			r := newRun(daemontest.Client(t, func(req *http.Request) (any, error) {
				if strings.HasSuffix(req.URL.Path, "/plan") {
					return project.Plan{Notices: test.notices}, nil
				}
				applies++
				return nil, fmt.Errorf("the managers say no: %w", errdefs.ErrInvalidArgument)
			}), cmd)

			_, err := r.apply("shop", project.Project{})
			if err == nil || !strings.HasSuffix(err.Error(), test.want) || applies != 1 {
				t.Errorf("got %v after %d requests, want %q at its end", err, applies, test.want)
			}
		})
	}
}
