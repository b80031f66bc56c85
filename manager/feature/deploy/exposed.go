package deploy

import (
	"context"
	"slices"
	"strings"

	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/api/variables"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// exposed has, by stack, the values of variables that stand in commands and labels, where readers would see them.
// Earlier values stay in the list, since old tasks and previous specs still have them.
const exposed store.Collection[[]string] = "stack-exposed-values"

const (
	// minExposed leaves out values such as "true" and "8000", which are no secrets and occur in much else.
	minExposed      = 6
	maxExposedBytes = 512 << 10
)

// noteExposed lists the variables that were set, and those from a folder that look like credentials.
func noteExposed(tx store.WriteTx, stack string, source project.Source, set appvars.Set) {
	before := exposed.Get(tx, stack).Value
	list := slices.Clone(before)
	for _, name := range namesInPlainSight(source) {
		value := source.Values[name]
		confidential := set.Variables[name].Value != nil || redact.Field("Env."+name, value) != value
		if confidential && len(value) >= minExposed {
			list = slices.DeleteFunc(list, func(old string) bool { return old == value })
			list = append(list, value)
		}
	}
	for len(encode(list)) > maxExposedBytes {
		list = list[1:]
	}
	if !slices.Equal(list, before) {
		tx.Add(exposed.Put(stack, list))
	}
}

func namesInPlainSight(source project.Source) (names []string) {
	commands := []project.UseKind{project.UseCommand, project.UseEntrypoint, project.UseHealthcheck}
	for _, use := range source.Uses {
		inLabel := use.Kind == project.UseOther && slices.Contains(strings.Split(use.Key, "."), "labels")
		if inLabel || slices.Contains(commands, use.Kind) {
			names = append(names, variables.NamesIn(use)...)
		}
	}
	return names
}

// exposedValues answers agent/api/access.
func (s *server) exposedValues(_ context.Context, r feature.Request) (any, error) {
	var values []string
	err := s.Store.View(func(tx store.ReadTx) { values = exposed.Get(tx, r.Ref).Value })
	return values, err
}
