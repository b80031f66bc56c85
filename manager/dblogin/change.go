// This file finds the logins that a deploy or a rotation would change on data that exists.

package dblogin

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/knowndb"
	"skein/manager/api/oneoff"
	"skein/manager/store"
	"skein/manager/store/previewstate"
	"skein/manager/volumes"
)

// Change is a new login for one account of a database that keeps its files.
type Change struct {
	// Service has the files now. Successor is its name after the change, which is another one only after a rename.
	Service, Successor string

	// Outcome is that of the trial, and Obstacle says why there was none.
	Outcome  Outcome
	Obstacle string

	stack         string
	login         knowndb.Login
	before, after databaseService
	parts         []part // that change
	files         volumes.Written
	// unwrittenRevision is that of a service which gets the change only in a later transaction, and otherwise 0.
	unwrittenRevision uint64
}

// Outcome says how a server has responded to a new login.
type Outcome int

// The outcomes. The first two mean that the login could not be tried.
const (
	NoMeans    Outcome = iota // such as an image without a client
	NotRunning                // no task runs, or its node or its server does not respond
	Rejected
	Accepted
)

// Stack is the services of a stack by their names, and a view that has their secrets and configs.
type Stack struct {
	View  store.ReadTx
	Specs map[string]*swarm.ServiceSpec
}

// ChangesOfDeploy compares a stack with its plan, whose view has the planned services.
func ChangesOfDeploy(before, planned Stack) (changes []Change) {
	catalog := volumes.Open(before.View, nil)
	plannedCatalog := volumes.Open(planned.View, nil)

	for _, name := range slices.Sorted(maps.Keys(before.Specs)) {
		spec := before.Specs[name]
		product := productWithLogin(catalog, spec)
		if product.Name == "" {
			continue
		}
		next := successorOf(spec, planned.Specs)
		if next == nil {
			continue
		}
		if other := plannedCatalog.ProductOf(next).Name; other != "" && other != product.Name {
			continue
		}

		for _, change := range compare(catalog, spec, product.Login, withFiles(before.View, spec), withFiles(planned.View, next)) {
			if svc := planned.View.ServiceByName(next.Name); svc != nil && plannedCatalog.Loses(svc, change.files, catalog.FootprintOf(spec, "")) {
				continue // The image sets up the new storage with the new login.
			}
			if svc := before.View.ServiceByName(name); svc != nil {
				change.unwrittenRevision = svc.Revision
			}
			changes = append(changes, change)
		}
	}
	return changes
}

// successorOf returns the planned service that has the files of a database, or nil if none has.
func successorOf(spec *swarm.ServiceSpec, planned map[string]*swarm.ServiceSpec) *swarm.ServiceSpec {
	if next := planned[spec.Name]; next != nil {
		return next
	}
	for _, name := range slices.Sorted(maps.Keys(planned)) {
		if volumes.TakesOverDatabase(nil, planned[name], spec, nil) {
			return planned[name]
		}
	}
	return nil
}

// ChangesOfContent returns what a new content of a secret or config means for the databases of all stacks, except previews.
func ChangesOfContent(tx store.ReadTx, id string, content []byte) (changes []Change) {
	catalog := volumes.Open(tx, nil)

	for _, svc := range tx.Services() {
		if !slices.Contains(store.DependencyIDs(svc.Spec), id) {
			continue
		}
		product := productWithLogin(catalog, svc.Spec)
		if _, isPreview := previewstate.Get(tx, svc.Spec.Labels[api.StackLabel]); isPreview || product.Name == "" {
			continue
		}

		after := withFiles(tx, svc.Spec)
		for _, f := range filesOf(svc.Spec) {
			if f.ID == id {
				after.files[f.target] = string(content)
			}
		}
		changes = append(changes, compare(catalog, svc.Spec, product.Login, withFiles(tx, svc.Spec), after)...)
	}
	return changes
}

// productWithLogin returns the zero value unless a spec runs a product whose files remember a password.
func productWithLogin(catalog *volumes.Catalog, spec *swarm.ServiceSpec) knowndb.Image {
	if spec == nil || spec.TaskTemplate.ContainerSpec == nil || store.IsJob(spec) || oneoff.Is(spec) {
		return knowndb.Image{}
	}

	product := catalog.ProductOf(spec)
	if len(product.Login.Password.Variables)+len(product.Login.RootPassword.Variables) == 0 {
		return knowndb.Image{}
	}
	return product
}

// compare returns a change for each account whose login differs, if the database has written files. spec is that of before.
func compare(catalog *volumes.Catalog, spec *swarm.ServiceSpec, login knowndb.Login, before, after databaseService) (changes []Change) {
	accounts := changedAccounts(login, before, after)
	if len(accounts) == 0 {
		return nil
	}
	files, hasFiles := catalog.DatabaseFiles(spec)
	if !hasFiles {
		return nil
	}

	for _, parts := range accounts {
		changes = append(changes, Change{
			Service: before.name, Successor: after.name,
			stack: spec.Labels[api.StackLabel], login: login, before: before, after: after, parts: parts, files: files,
		})
	}
	return changes
}

// changedAccounts returns the parts that change, in one list for the app's account and one for root's.
func changedAccounts(login knowndb.Login, before, after databaseService) (accounts [][]part) {
	var ofUser []part
	for _, p := range []part{userPart, passwordPart, databasePart} {
		if isUsed(login, after, p) && getsNewValue(login, before, after, p) {
			ofUser = append(ofUser, p)
		}
	}

	if len(ofUser) > 0 {
		accounts = append(accounts, ofUser)
	}
	if getsNewValue(login, before, after, rootPasswordPart) {
		accounts = append(accounts, []part{rootPasswordPart})
	}
	return accounts
}

// isUsed reports whether a client could log in with a part of the app's account.
func isUsed(login knowndb.Login, s databaseService, p part) bool {
	if p == databasePart {
		return !login.Trial.IgnoresDatabase
	}
	return s.valueOf(login, userPart).text != "" // MySQL's image ignores a password without a user.
}

// getsNewValue is false for a variable that is removed, since its owner may only be cleaning up what the image no longer reads.
func getsNewValue(login knowndb.Login, before, after databaseService, p part) bool {
	next := after.valueOf(login, p)
	return next.variable != "" && !next.isUnknown && next.text != before.valueOf(login, p).text
}

func (c Change) isOfRoot() bool { return slices.Contains(c.parts, rootPasswordPart) }

// Trial returns the script that tries the new login, and all its variables but the address. An error is the Obstacle.
func (c Change) Trial() (script string, env []string, _ error) {
	if c.login.Trial.Script == "" {
		return "", nil, errors.New("there is no command for this image")
	}

	user := c.after.valueOf(c.login, userPart)
	password := c.after.valueOf(c.login, passwordPart)
	database := c.after.valueOf(c.login, databasePart)
	if c.isOfRoot() || user.text == "" { // Without a user, MySQL's app logs in as root.
		user = value{text: c.login.Trial.RootUser}
		password = c.after.valueOf(c.login, rootPasswordPart)
	}
	if c.isOfRoot() {
		database = value{}
	}

	for _, v := range []value{user, password, database} {
		if v.isUnknown {
			return "", nil, fmt.Errorf("%s names a file that is no secret or config", v.variable)
		}
	}
	return c.login.Trial.Script, []string{
		knowndb.TrialUser + "=" + user.text,
		knowndb.TrialPassword + "=" + password.text,
		knowndb.TrialDatabase + "=" + database.text,
	}, nil
}
