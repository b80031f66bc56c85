// This file stores that a database has accepted a login, and finds the values again.

package dblogin

import (
	"cmp"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/knowndb"
	"skein/manager/store"
	"skein/manager/store/versions"
	"skein/manager/volumes"
)

// marks have the names STACK/SERVICE. The stack of a service that is in none is "".
const marks store.Collection[mark] = "database-logins"

func marksPrefix(stack string) string { return url.PathEscape(stack) + "/" }

// mark says which parts of a login the files of a database have accepted.
type mark struct {
	Service string
	// Predecessor is the name that the service had before, and UnwrittenRevision its revision then: see isInForce.
	Predecessor       string
	UnwrittenRevision uint64 `json:",omitempty"`

	// Digests are keyed with Key.
	Key     string
	Digests map[part]string

	// Volume has the files.
	Volume string
}

func (m mark) digest(text string) string {
	mac := hmac.New(sha256.New, []byte(m.Key))
	mac.Write([]byte(text))
	return fmt.Sprintf("%.16x", mac.Sum(nil))
}

// Remember notes the changes that were accepted. It belongs into the transaction that stores them.
func Remember(tx store.WriteTx, changes []Change) {
	written := map[string]mark{} // The view does not show what this transaction has written for the other account.

	for _, c := range changes {
		if c.Outcome != Accepted {
			continue
		}

		name := marksPrefix(c.stack) + c.Successor
		m, isWritten := written[name]
		if !isWritten {
			m = replaceMark(tx, c)
		}
		for _, p := range c.parts {
			m.Digests[p] = m.digest(c.after.valueOf(c.login, p).text)
		}

		written[name] = m
		tx.Add(marks.Put(name, m))
	}
}

// replaceMark returns a mark for a change, with what its files have accepted before. It deletes those marks that are outdated by now.
func replaceMark(tx store.WriteTx, c Change) mark {
	next := mark{
		Service: c.Successor, Predecessor: c.Service, UnwrittenRevision: c.unwrittenRevision,
		Key: rand.Text(), Digests: map[part]string{},
		Volume: c.files.Name(),
	}

	catalog := volumes.Open(tx, nil)
	for _, doc := range marks.List(tx, marksPrefix(c.stack)) {
		earlier := doc.Value
		isOfRemovedService := tx.ServiceByName(earlier.Service) == nil
		switch {
		case earlier.Volume == next.Volume && (earlier.Service == c.Service || isOfRemovedService):
			next.Key = earlier.Key
			next.Digests = earlier.Digests
			tx.Add(marks.Delete(doc.Name))
		case isOfRemovedService && len(catalog.Data(earlier.Volume)) == 0:
			tx.Add(marks.Delete(doc.Name))
		}
	}
	return next
}

// findSwaps returns the accepted parts with their values. It reads those from the service's revisions and the stack's deployed specs.
func (m mark) findSwaps(tx store.ReadTx, deployed []*swarm.ServiceSpec) (swaps []swap) {
	catalog := volumes.Open(tx, nil)
	svc := cmp.Or(tx.ServiceByName(m.Service), tx.ServiceByName(m.Predecessor))
	specs := revisionsOf(tx, svc)
	for _, spec := range deployed {
		if spec.Name == m.Service || spec.Name == m.Predecessor {
			specs = append(specs, spec)
		}
	}

	var login knowndb.Login
	for _, spec := range specs {
		if product := productWithLogin(catalog, spec); product.Name != "" {
			login = product.Login
			break
		}
	}

	for _, p := range allParts {
		if m.Digests[p] == "" || !m.isInForce(tx, svc, login, p) {
			continue
		}

		values := valuesIn(tx, specs, login, p)
		i := slices.IndexFunc(values, func(text string) bool { return m.digest(text) == m.Digests[p] })
		if i < 0 {
			continue
		}
		accepted := values[i]
		swaps = append(swaps, swap{database: m.Service, login: login, part: p, accepted: accepted, former: slices.Delete(values, i, i+1)})
	}
	return swaps
}

// isInForce is false once the service has got another value without a trial, as by --allow or "service update". Nobody knows then what
// the database takes. A deploy can fail before it has written the service, and a removed stack keeps its volumes.
func (m mark) isInForce(tx store.ReadTx, svc *store.Service, login knowndb.Login, p part) bool {
	if svc == nil || svc.Name == m.Predecessor && svc.Revision == m.UnwrittenRevision {
		return true
	}
	return m.digest(withFiles(tx, svc.Spec).valueOf(login, p).text) == m.Digests[p]
}

// revisionsOf returns the specs that a service, which may be nil, has had.
func revisionsOf(tx store.ReadTx, svc *store.Service) (specs []*swarm.ServiceSpec) {
	if svc == nil {
		return nil
	}

	tx.Revisions(svc.Id, func(r *api.Revision) bool {
		spec := new(swarm.ServiceSpec)
		if json.Unmarshal(r.SpecJson, spec) == nil && spec.TaskTemplate.ContainerSpec != nil {
			specs = append(specs, spec)
		}
		return true
	})
	return specs
}

// valuesIn returns each value that some specs have had for a part. A spec that reloads its secret has had all versions of that.
func valuesIn(tx store.ReadTx, specs []*swarm.ServiceSpec, login knowndb.Login, p part) (values []string) {
	for _, spec := range specs {
		v := withFiles(tx, spec).valueOf(login, p)
		if !v.isUnknown {
			values = append(values, v.text)
		}

		for _, f := range filesOf(spec) {
			if f.target != v.file || f.Version != 0 {
				continue
			}
			for _, entry := range versions.History(tx, f.ID) {
				f.Version = entry.Version
				content, _ := contentOf(tx, spec, f.Reference)
				values = append(values, asShellReads(content))
			}
		}
	}

	slices.Sort(values)
	return slices.DeleteFunc(slices.Compact(values), func(text string) bool { return text == "" })
}
