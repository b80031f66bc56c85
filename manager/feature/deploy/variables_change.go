package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/variables"
	"skein/manager/feature"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/runtime/errkind"
)

const (
	maxVariables     = 1000      // of one set
	maxVariableBytes = 100 << 10 // Linux starts no program with an entry of 128 KiB.
	maxSetBytes      = 512 << 10
)

var variableName = regexp.MustCompile(`^[_a-zA-Z][\w.-]{0,199}$`)

// variableChange is a request to change variables, with what it was worked out from.
type variableChange struct {
	project.VariableChange
	stack     string
	author    api.Author
	claimedBy string
	allowed   []string
	stackWas  string // digest of what ran
	version   uint64 // of the variables in force
	warnings  []string
	// recipients has, by variable, the services that get it by name after the change.
	recipients map[string][]string
}

func (s *server) changeVariables(ctx context.Context, r feature.Request, body project.VariableChange) (out project.VariableOutcome, _ error) {
	change := &variableChange{VariableChange: body, stack: r.Ref, author: r.Author, claimedBy: ClaimOf(r), allowed: r.Query[project.AllowQuery]}
	if err := cmp.Or(checkOptions(r.Ref, body.Options), change.check()); err != nil {
		return out, err
	}
	change.Message = change.describe()
	var rollout *plan.Request
	err := s.update(ctx, func(tx store.WriteTx) (err error) {
		if rec := withKey(tx, r.Ref, body.Key); rec != nil {
			out.Deploy = new(rec.Shown())
			return nil
		}
		rollout, err = change.storeOrRollOut(tx)
		return err
	})
	out.Warnings = change.warnings
	if err != nil || rollout == nil {
		return out, err
	}
	started, err := s.apply(ctx, rollout)
	out.Deploy = &started
	return out, err
}

func (c *variableChange) names() []string { return slices.Concat(ledger.SortedKeys(c.Set), c.Unset) }

func (c *variableChange) check() error {
	switch count := len(c.names()); {
	case count == 0:
		return errkind.Invalid("name at least one variable to set or unset")
	case count > maxVariables:
		return errkind.Invalid("%d variables are named, but stack %s can store at most %d: keep the others in an env_file", count, c.stack, maxVariables)
	}

	for _, name := range c.names() {
		value, isSet := c.Set[name]
		switch {
		case !variableName.MatchString(name): // It may be a value in the wrong place, so it is not quoted.
			return errkind.Invalid("invalid name of a variable: want a letter or _, and then up to 199 letters, digits, _, . or -")
		case strings.HasPrefix(name, "COMPOSE_"):
			return errkind.Invalid("%s decides how Compose files are read, and is no variable of the app: set it in the shell or in .env", name)
		case isSet && slices.Contains(c.Unset, name):
			return errkind.Invalid("variable %s is both set and unset: choose one", name)
		case len(value) > maxVariableBytes:
			return errkind.Invalid("variable %s has %d bytes, but a value can have at most %d KiB: make it a secret", name, len(value), maxVariableBytes>>10)
		case strings.ContainsRune(value, 0):
			return errkind.Invalid("variable %s has a NUL byte: make it a secret", name)
		}
	}
	return nil
}

// describe returns the comment for the history. Readers and webhooks get it, so it has no values.
func (c *variableChange) describe() string {
	var parts []string
	if len(c.Set) > 0 {
		parts = append(parts, "set "+strings.Join(ledger.SortedKeys(c.Set), ", "))
	}
	if len(c.Unset) > 0 {
		parts = append(parts, "unset "+strings.Join(c.Unset, ", "))
	}
	text := fmt.Sprintf("%.1000s", strings.Join(parts, "; "))
	if c.Previews {
		text += " for previews"
	}
	return strings.TrimSuffix(text+": "+c.Message, ": ")
}

// applyTo returns a set as it is after the change.
func (c *variableChange) applyTo(before appvars.Set, revision uint64) appvars.Set {
	after := appvars.Set{Version: before.Version + 1, Variables: map[string]appvars.Variable{}, Scopes: maps.Clone(before.Scopes)}
	maps.Copy(after.Variables, before.Variables)
	for _, name := range c.names() {
		v := appvars.Variable{Author: c.author.String(), Changed: time.Now().UTC(), Confined: c.Checked != "", Revision: revision}
		if value, isSet := c.Set[name]; isSet {
			v.Value = &value
			v.Services = c.recipients[name]
		}
		after.Variables[name] = v
		was := before.Variables[name].Value
		unchanged := was != nil && v.Value != nil && *was == *v.Value
		if c.Explicit || !unchanged {
			delete(after.Scopes, name)
		}
	}
	// The notes of what was unset make room, the oldest first.
	unset := slices.DeleteFunc(ledger.SortedKeys(after.Variables), func(name string) bool { return after.Variables[name].Value != nil })
	slices.SortStableFunc(unset, func(a, b string) int { return after.Variables[a].Changed.Compare(after.Variables[b].Changed) })
	for _, name := range unset[:max(0, len(unset)-maxVariables)] {
		delete(after.Variables, name)
	}
	return after
}

// storeOrRollOut stores a change that affects nothing that runs. For any other it returns the deploy, whose start will store it.
func (c *variableChange) storeOrRollOut(tx store.WriteTx) (*plan.Request, error) {
	c.warnings = nil
	doc := appvars.Stacks.Get(tx, c.stack)
	stored := doc.Value
	if c.Key != "" && slices.ContainsFunc(stored.Log, func(e appvars.Entry) bool { return e.Key == c.Key }) {
		return nil, nil
	}
	if err := admit(tx, c.stack, c.Supersede || c.Previews); err != nil {
		return nil, err
	}
	set, revision := &stored.Previews, uint64(0)
	if !c.Previews {
		set, revision = &stored.Own, nextRevision(tx, c.stack)
	}
	if err := c.checkUnset(tx, *set); err != nil {
		return nil, err
	}
	if err := c.checkEmptied(tx); err != nil {
		return nil, err
	}
	if err := c.findRecipients(tx, *set); err != nil {
		return nil, err
	}
	*set = c.applyTo(*set, revision)
	if count := len(set.Values()); count > maxVariables {
		return nil, errkind.Invalid("stack %s would have %d variables, but can store at most %d: unset some", c.stack, count, maxVariables)
	}
	if len(ledger.Encode(set)) > maxSetBytes {
		return nil, errkind.Invalid("stack %s would have more than %d KiB of variables: unset some, or make large ones secrets", c.stack, maxSetBytes>>10)
	}
	if !c.Previews {
		if rollout, err := c.rollout(tx, *set); rollout != nil || err != nil {
			return rollout, err
		}
		c.rememberValues(tx)
	}
	now := time.Now().UTC()
	stored.Log = append(stored.Log[max(0, len(stored.Log)+1-ledger.KeptRevisions):], appvars.Entry{Key: c.Key, Deploy: project.Deploy{
		Stack: c.stack, Verdict: project.Verdict{State: project.Succeeded}, Source: project.FromEnv,
		Author: c.author.String(), ClaimedBy: c.claimedBy, Message: c.Message, Started: now, Ended: now,
	}})
	tx.Add(ExpectNone(tx, c.stack))
	tx.Add(appvars.Stacks.Expect(c.stack, doc.Version), appvars.Stacks.Put(c.stack, stored))
	return nil, nil
}

func nextRevision(tx store.ReadTx, stack string) uint64 {
	if updates := ledger.UnstoredUpdates(tx, stack); len(updates) > 0 {
		return updates[0].Revision + 1
	}
	latest := ledger.Stacks.Get(tx, stack).Value.Latest()
	if latest == 0 && len(ledger.Capture(tx, stack).Services) > 0 {
		latest = 1 // The first deploy will adopt the stack as it is.
	}
	return latest + 1
}

// checkUnset refuses a name that is no variable: whoever misspells a leaked key must not believe it gone.
func (c *variableChange) checkUnset(tx store.ReadTx, set appvars.Set) error {
	known := ledger.SortedKeys(set.Variables)
	if !c.Previews {
		for _, v := range folderVariables(appvars.SourceAt(tx, c.stack, appvars.AfterAllRevisions), holdersOfValues(tx, c.stack), appvars.InForce(tx, c.stack)) {
			known = append(known, v.Name)
		}
	}
	for _, name := range c.Unset {
		if !slices.Contains(known, name) {
			return errkind.NotFound("stack %s has no variable %s to unset: \"skein env ls\" lists them. A key of the Compose file is removed there", c.stack, name)
		}
	}
	return nil
}

func (c *variableChange) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(c.warnings, text) {
		c.warnings = append(c.warnings, text)
	}
}

// rollout returns the deploy that gives the running stack its variables after the change; nil if it has them.
func (c *variableChange) rollout(tx store.ReadTx, own appvars.Set) (*plan.Request, error) {
	current := ledger.Capture(tx, c.stack)
	c.stackWas = ledger.Digest(current)
	c.version = appvars.InForce(tx, c.stack).Version
	if c.Checked != "" && c.Checked != plan.Checked(current, nil) {
		return nil, plan.ErrChanged(c.stack)
	}
	if len(current.Services) == 0 {
		if len(own.Values()) > 0 {
			c.warn("stack %s is not deployed: it gets its variables with its next deploy", c.stack)
		}
		return nil, admit(tx, c.stack, false)
	}
	values := appvars.Inherited(tx, c.stack).Values()
	maps.Copy(values, own.Values())
	app := ledger.AppOf(tx, current, ledger.SourceInForce(tx, c.stack))
	app.Scopes = own.Scopes
	app.Recipients = appvars.Inherited(tx, c.stack).Recipients()
	maps.Copy(app.Recipients, own.Recipients())
	effects := app.Apply(values, c.names())
	c.warnOfOwnValues(app, effects)
	changes, err := c.explain(effects, current, appvars.SourceAt(tx, c.stack, appvars.AfterAllRevisions))
	if err != nil {
		return nil, err
	}
	if !changes {
		// Nothing supersedes a deploy in progress now, and that would go on to write the earlier values.
		return nil, admit(tx, c.stack, false)
	}
	return c.request(tx, app, effects), nil
}

// explain warns of each place that the change does not reach, and reports whether it reaches any.
func (c *variableChange) explain(effects []variables.Effect, current ledger.Revision, deployed project.Source) (changes bool, _ error) {
	if deployed.Deploy == "" || deployed.Outdated {
		c.warn("the last deploy of stack %s sent no Compose file: where that has ${NAME} inside another value, run \"skein deploy\" to be sure that it changes", c.stack)
	}
	for _, e := range effects {
		place := variables.Place(e.Use)
		spec := current.Services[e.Object].Spec
		isJob := e.Kind != project.UseSecret && e.Kind != project.UseConfig && spec != nil && ledger.RunsWhenWritten(spec)
		switch {
		case variables.NeedsFiles(e.Use) && deployed.Values[e.Variable] == c.Set[e.Variable]:
		case e.Kind == project.UseBuild:
			c.warn("%s is not in effect in %s: that needs a build, so run \"skein deploy\" in the project's folder", e.Variable, place)
		case e.Kind == project.UseOther:
			c.warn("%s is not in effect in %s until the next \"skein deploy\"", e.Variable, place)
		case isJob && (e.Changed || errors.Is(e.Err, variables.ErrDiffers)):
			c.warn("job %s is not run again: it gets the change with the next deploy", e.Object)
		case errors.Is(e.Err, variables.ErrDiffers):
			c.warn("%s is not in effect in %s, which was changed after its deploy: the next \"skein deploy\" overwrites it", e.Variable, place)
		case e.Err != nil:
			return false, errkind.Invalid("%s: %v: nothing was changed", place, e.Err)
		default:
			changes = changes || e.Changed
		}
	}
	for _, name := range ledger.SortedKeys(c.Set) {
		if !slices.ContainsFunc(effects, func(e variables.Effect) bool { return e.Variable == name }) {
			c.warn("no service uses %s: set it again with --service NAME to give it to one", name)
		}
	}
	return changes, nil
}

// rememberValues is for a change that is stored without a deploy.
func (c *variableChange) rememberValues(tx store.WriteTx) {
	values := appvars.Confidential(tx, c.stack)
	values.AddVariables(c.Set)
	appvars.Remember(tx, c.stack, values)
}
