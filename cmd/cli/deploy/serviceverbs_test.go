package deploy

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"skein/manager/api/project"
)

func TestKindOfUpdate(t *testing.T) {
	const formerReplicas = 2

	for _, test := range []struct {
		name string
		args string
		want project.ServiceChange
	}{
		{"another number of replicas", "--replicas 4", project.ServiceScale},
		{"with flags that change only the output", "--replicas 4 --quiet --detach=false", project.ServiceScale},
		{"the same number, which retries a paused update", "--replicas 2", project.ServiceUpdate},
		{"replicas and an image", "--replicas 4 --image app:2", project.ServiceUpdate},
		{"no flags", "", project.ServiceUpdate},
		{"a rollback", "--rollback", project.ServiceRollback},
	} {
		t.Run(test.name, func(t *testing.T) {
			flags := pflag.NewFlagSet("update", pflag.ContinueOnError)
			flags.Uint64("replicas", 0, "")
			flags.String("image", "", "")
			flags.Bool("rollback", false, "")
			flags.Bool("quiet", false, "")
			flags.Bool("detach", false, "")
			if err := flags.Parse(strings.Fields(test.args)); err != nil {
				t.Fatal(err)
			}

			if got := kindOfUpdate(flags, formerReplicas); got != test.want {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}
