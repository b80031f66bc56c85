package deploy

import (
	"regexp"
	"slices"
	"strings"

	"skein/manager/api/variables"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/runtime/errkind"
)

// This file has what "skein env set --service" adds to a change of variables.

var serviceKeyPattern = regexp.MustCompile(`^[\w.-]{1,200}$`)

// findRecipients works out the services that each variable of the change goes to by name. Naming one takes the variable from no other.
func (c *variableChange) findRecipients(tx store.ReadTx, before appvars.Set) error {
	c.recipients = before.Recipients()
	if len(c.Services) == 0 {
		return nil
	}
	if len(c.Set) == 0 || len(c.Services) > maxVariables {
		return errkind.Invalid("services can be named only for variables that are set, and at most %d", maxVariables)
	}
	app := ledger.AppOf(tx, ledger.Capture(tx, c.stack), ledger.SourceInForce(tx, c.stack))
	named, err := c.namedServices(tx, app)
	if err != nil {
		return err
	}
	app.Scopes = before.Scopes
	if !c.Previews {
		before = appvars.InForce(tx, c.stack)
	}
	app.Recipients = before.Recipients()
	for name := range c.Set {
		all := slices.Concat(app.Recipients[name], named)
		slices.Sort(all)
		c.recipients[name] = slices.Compact(all)
	}
	for _, e := range app.ApplyByName(before.Values(), ledger.SortedKeys(before.Values())) {
		_, isChanged := c.Set[e.Variable]
		if wasAdded := e.Text == nil && e.File == ""; wasAdded && isChanged {
			c.recipients[e.Variable] = ledger.WithName(c.recipients[e.Variable], variables.ServiceKey(app.Services[e.Object]))
		}
	}
	return nil
}

// namedServices returns the services of the request without the stack's prefix.
func (c *variableChange) namedServices(tx store.ReadTx, app variables.App) (named []string, _ error) {
	var deployed []string
	for _, spec := range app.Services {
		deployed = ledger.WithName(deployed, variables.ServiceKey(spec))
	}
	// Such a service gets the variable from the deploy that creates it.
	for _, svc := range ledger.PlaceholdersOf(tx, c.stack) {
		deployed = ledger.WithName(deployed, variables.ServiceKey(svc.Spec))
	}
	for _, key := range c.Services {
		if !slices.Contains(deployed, key) {
			key = strings.TrimPrefix(key, c.stack+"_")
		}
		switch {
		case !serviceKeyPattern.MatchString(key): // It may be NAME=VALUE in the wrong place, so it is not quoted.
			return nil, errkind.Invalid("invalid name of a service: give --service one name from the Compose file, and repeat it for more")
		case len(deployed) == 0 || slices.Contains(deployed, key):
		case c.Previews:
			c.warn("stack %s has no service %s: only previews that have one get the change", c.stack, key)
		default:
			return nil, errkind.NotFound("stack %s has no service %s: choose from %.1000s", c.stack, key, strings.Join(deployed, ", "))
		}
		named = append(named, key)
	}
	return named, nil
}

// warnOfOwnValues is for a named service to which the files give another value under the variable's name.
func (c *variableChange) warnOfOwnValues(app variables.App, effects []variables.Effect) {
	for _, service := range ledger.SortedKeys(app.Services) {
		for _, name := range ledger.SortedKeys(c.Set) {
			reaches := func(e variables.Effect) bool { return e.Variable == name && e.Object == service && e.Key == name }
			if slices.Contains(c.recipients[name], variables.ServiceKey(app.Services[service])) && !slices.ContainsFunc(effects, reaches) {
				c.warn("%s keeps the value that the Compose file gives its %s: write \"%[2]s: ${%[2]s}\" there, and deploy", service, name)
			}
		}
	}
}
