// Package previewstate has the records of previews. The core reads them, since it keeps their services apart from production.
package previewstate

import (
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/preview"
	"skein/manager/store"
)

// Records has one for each preview, by the name of its stack.
const Records store.Collection[Record] = "previews"

// These are kept by the name of the production stack, and outlive its previews.
const (
	// MaskingHooks has the keys of the services that may run only in the stack's previews.
	MaskingHooks store.Collection[[]string] = "masking-hooks"
	// SharedCredentials has the credentials that the stack's previews may have, sorted by name.
	SharedCredentials store.Collection[[]preview.SharedCredential] = "preview-credentials"
)

// Record is there before the first object of a preview, and until the last is gone.
type Record struct {
	preview.Request
	Ends     time.Time
	Author   string
	Removing bool   `json:",omitempty"`
	Problem  string `json:",omitempty"`
}

// Get returns the preview that a stack is, without what its services tell.
func Get(tx store.ReadTx, stack string) (p preview.Preview, ok bool) {
	doc := Records.Get(tx, stack)
	if doc.Version == 0 {
		return p, false
	}
	r, labels := doc.Value, store.ClusterLabels(tx)
	p = preview.Preview{Stack: stack, Request: r.Request, Ends: r.Ends, Author: r.Author, State: preview.Awake, Problem: r.Problem, Domain: labels[preview.LabelDomain]}
	if r.Removing {
		p.State = preview.Removing
	}
	p.Of, p.Name, _ = preview.Split(stack)
	allowed, _ := preview.ParseAllow(labels[preview.LabelAllow]) // it was checked when it was set
	p.Allowed = allowed[p.Of]
	return p, true
}

// Includes reports whether a service is part of a preview. It decodes no record, since placement asks for each task that it looks at.
func Includes(tx store.ReadTx, spec *swarm.ServiceSpec) bool {
	stack := spec.Labels[api.StackLabel]
	return stack != "" && tx.Document(Records.ID(stack)) != nil
}
