package appvars

import (
	"encoding/json"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/store"
)

const (
	// Sources are named by the ids of the deploys that sent files, or rolled back to some. They never change.
	Sources store.Collection[project.Source] = "deploy-sources"
	// Remembered has, by stack, the confidential values that it has had, the oldest first. Old tasks and earlier specs still hold them.
	Remembered store.Collection[[]string] = "stack-exposed-values"

	// valuesOfSources reads Sources without their files.
	valuesOfSources    = store.Collection[sourceValues](Sources)
	maxRememberedBytes = 512 << 10
)

type sourceValues struct {
	Values, Shadowed map[string]string
	Time             time.Time
}

// Confidential returns the values to hide in what is said about a stack. It reads the kept sources too: a value that a deploy took from
// its shell becomes confidential when somebody sets that variable later.
func Confidential(tx store.ReadTx, stack string) *redact.Values {
	if stack == "" {
		return &redact.Values{}
	}
	inForce := InForce(tx, stack)
	past := redact.Values{Confidential: Remembered.Get(tx, stack).Value}
	for _, id := range Sources.Names(tx, stack+".") {
		if owner, _ := project.ParseID(id); owner != stack {
			continue
		}
		source := valuesOfSources.Get(tx, id).Value
		past.Set = map[string]bool{}
		for name, v := range inForce.Variables {
			past.Set[name] = v.Value != nil || v.Changed.After(source.Time) // It is set, or was unset after that deploy.
		}
		past.AddVariables(source.Values)
		past.AddVariables(source.Shadowed)
	}
	past.AddSet(Stacks.Get(tx, stack).Value.Undo.Values())
	values := &redact.Values{Confidential: past.Confidential}
	values.AddSet(inForce.Values())
	values.Confidential = withoutRepeats(values.Confidential)
	return values
}

// AddPublic adds the names, images, hosts and paths of a stack's services.
func AddPublic(tx store.ReadTx, stack string, values *redact.Values) {
	if len(values.Confidential) == 0 {
		return
	}
	for _, svc := range tx.Services() {
		if svc.Spec.Labels[api.StackLabel] != stack {
			continue
		}
		for _, spec := range svc.Revs {
			values.AddPublic(spec)
		}
	}
}

// ConfidentialOf is Confidential for what the tasks of a service write. It knows the environment of each revision that
// has tasks. The service may be nil.
func ConfidentialOf(tx store.ReadTx, svc *store.Service) *redact.Values {
	values := &redact.Values{}
	if svc == nil {
		return values
	}
	stack := svc.Spec.Labels[api.StackLabel]
	// A document that does not decode must not keep the failure of a task from being reported.
	_ = store.Try(func() { values = Confidential(tx, stack) })
	AddPublic(tx, stack, values)
	for _, spec := range svc.Revs {
		if container := spec.TaskTemplate.ContainerSpec; container != nil {
			values.AddEnvironment(container.Env)
		}
	}
	return values
}

// Remember keeps values hidden after the variables and sources that have them are gone.
func Remember(tx store.WriteTx, stack string, values *redact.Values) {
	list := withoutRepeats(values.Confidential)
	size := 0
	for i, value := range slices.Backward(list) {
		encoded, _ := json.Marshal(value) // Every string can be encoded.
		size += len(encoded) + len(",")
		if size > maxRememberedBytes {
			list = list[i+1:]
			break
		}
	}
	if !slices.Equal(list, Remembered.Get(tx, stack).Value) {
		tx.Add(Remembered.Put(stack, list))
	}
}

// withoutRepeats keeps the last occurrence of each value, so that one which is still in use is forgotten last.
func withoutRepeats(values []string) (list []string) {
	seen := map[string]bool{}
	for _, value := range slices.Backward(values) {
		if !seen[value] {
			seen[value] = true
			list = append(list, value)
		}
	}
	slices.Reverse(list)
	return list
}
