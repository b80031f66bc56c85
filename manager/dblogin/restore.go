// This file notices that a restore gives a database credentials which its app does not have.

package dblogin

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/knowndb"
	"skein/manager/store"
)

// AfterRestore returns what to do now that the target has the data of the source, or nil if nothing.
func AfterRestore(tx store.ReadTx, source, target *swarm.ServiceSpec, isDump bool) *backup.LoginFix {
	return compareLogins(withFiles(tx, source), withFiles(tx, target), isDump)
}

// AfterOwnRestore is AfterRestore for a service's own data of an earlier time. It returns nil if its history does not reach back so far.
func AfterOwnRestore(tx store.ReadTx, svc *store.Service, savedAt time.Time, isDump bool) *backup.LoginFix {
	var then *api.Revision
	tx.Revisions(svc.Id, func(r *api.Revision) bool {
		if r.Created <= savedAt.UnixNano() {
			then = r
		}
		return then == nil
	})

	spec := new(swarm.ServiceSpec)
	if json.Unmarshal(then.GetSpecJson(), spec) != nil || lacksContainer(spec) {
		return nil
	}

	earlier := withFiles(tx, spec)
	earlier.name = fmt.Sprint("its revision ", then.Number)
	return compareLogins(earlier, withFiles(tx, svc.Spec), isDump)
}

// differingVariable names a part as the target does, or else as the source does. It returns "" if both have the same value.
func differingVariable(source, target databaseService, login knowndb.Login, p part) string {
	ofSource, ofTarget := source.valueOf(login, p), target.valueOf(login, p)
	if ofSource.text == ofTarget.text {
		return ""
	}
	return cmp.Or(ofTarget.variable, ofSource.variable)
}

func differingVariables(source, target databaseService, login knowndb.Login, parts ...part) (variables []string) {
	for _, p := range parts {
		if variable := differingVariable(source, target, login, p); variable != "" && !slices.Contains(variables, variable) {
			variables = append(variables, variable)
		}
	}
	return variables
}

// compareLogins returns nil if the target can log in to the source's data. Its result has no value of any variable.
func compareLogins(source, target databaseService, isDump bool) *backup.LoginFix {
	ofSource, _ := knowndb.OfImage(source.container.Image)
	ofTarget, _ := knowndb.OfImage(target.container.Image)
	if ofSource.Name != ofTarget.Name {
		return nil
	}

	login := ofTarget.Login
	names := differingVariables(source, target, login, userPart, databasePart)
	passwords := differingVariables(source, target, login, passwordPart, rootPasswordPart)
	if len(names)+len(passwords) == 0 {
		return nil
	}

	cause := fmt.Sprintf("%s now has the users and passwords of %s, so its app cannot log in", target.name, source.name)
	if isDump {
		cause = fmt.Sprintf("if the dump has the users of %s, the app of %s can no longer log in", source.name, target.name)
	}
	fix := &backup.LoginFix{Problem: fmt.Sprintf("%s: the two differ in %s.", cause, strings.Join(slices.Concat(names, passwords), ", "))}

	if len(names) > 0 {
		text := fmt.Sprintf("Give %s and its app the same %s as %s has, and deploy.", target.name, strings.Join(names, ", "), source.name)
		fix.Steps = append(fix.Steps, backup.Step{Text: text})
	}
	if len(passwords) > 0 {
		fix.Steps = append(fix.Steps, passwordStep(login, source, target, passwords))
	}
	return fix
}

func passwordStep(login knowndb.Login, source, target databaseService, variables []string) backup.Step {
	if step, found := resetStep(login, source, target); found {
		return step
	}
	return backup.Step{Text: fmt.Sprintf("Log in to %s with the credentials of %s, and change the passwords to its own %s.",
		target.name, source.name, strings.Join(variables, ", "))}
}
