package cli

import (
	"reflect"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"skein/manager/api/setting"
)

// allowDays lets the flags of all commands spell a duration as settings do, such as 7d.
func allowDays(root *cobra.Command) {
	// docker/cli has duration types of its own, and asserts them when it reads its flags. So only pflag's type can be wrapped.
	var sample pflag.FlagSet
	sample.Duration("duration", 0, "")
	plainDuration := reflect.TypeOf(sample.Lookup("duration").Value)

	wrap := func(f *pflag.Flag) {
		isTimeAgo := f.Value.Type() == "string" && (f.Name == "since" || f.Name == "until")
		if reflect.TypeOf(f.Value) != plainDuration && !isTimeAgo {
			return
		}
		f.Value = withDays{f.Value}
		if f.DefValue == "0s" {
			f.DefValue = "0" // Help leaves a default of zero out, but knows "0s" only of pflag's type.
		}
	}
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		cmd.Flags().VisitAll(wrap)
		for _, below := range cmd.Commands() {
			visit(below)
		}
	}
	visit(root)
}

type withDays struct{ pflag.Value }

func (v withDays) Set(text string) error { return v.Value.Set(setting.WithoutDays(text)) }
