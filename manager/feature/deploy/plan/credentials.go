package plan

import (
	"errors"
	"sync"

	"skein/manager/api/jsondiff"
	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/api/variables"
	"skein/manager/feature"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// confidential returns the values to hide in the answer to a request: those of its stack, and those that it brings.
func (r *Request) confidential(tx store.ReadTx) *redact.Values {
	return r.addOwnValues(tx, appvars.Confidential(tx, r.Stack))
}

// confidential also keeps the names of the services that a plan removes, which its copy of the cluster no longer has.
func (p *planner) confidential(tx store.ReadTx) *redact.Values {
	values := p.Request.confidential(tx)
	for _, svc := range p.before.Services {
		if svc.Spec != nil {
			values.AddPublic(svc.Spec)
		}
	}
	return values
}

// confidentialInSpecs is confidential for the changes of a plan.
func (r *Request) confidentialInSpecs(tx store.ReadTx) *redact.Values {
	var changing map[string]string
	if r.Intent == project.IntentVariables {
		changing = r.Variables.Set
	}
	return r.addOwnValues(tx, appvars.ConfidentialInSpecs(tx, r.Stack, r.Source, changing))
}

func (r *Request) addOwnValues(tx store.ReadTx, values *redact.Values) *redact.Values {
	ofEnvFiles := variables.EnvFileKeys{}
	if r.Source != nil {
		ofEnvFiles.Add(r.Source.Uses)
		values.AddVariables(r.Source.Values)
		values.AddVariables(r.Source.Shadowed)
	}
	if r.Intent == project.IntentVariables {
		values.AddVariables(r.Variables.Set)
	}
	for _, s := range r.Services {
		values.AddVariables(ofEnvFiles.ValuesIn(&s.Spec))
	}

	appvars.AddPublic(tx, r.Stack, values)
	for _, s := range r.Services {
		values.AddPublic(&s.Spec)
	}
	return values
}

func (m *Maker) hideInRefusal(req *Request, refusal error) error {
	var values *redact.Values
	if err := m.Store.View(func(tx store.ReadTx) { values = req.confidential(tx) }); err != nil {
		return err
	}
	return hideValues(values, refusal)
}

// hideValues keeps the names that "skein preview allow" needs, such as file:config/prod.yml although a variable has that path.
func hideValues(values *redact.Values, refusal error) error {
	if leaks, isLeak := errors.AsType[leaksError](refusal); isLeak {
		values.Public = append(values.Public, leaks.sources...)
	}
	return values.Error(refusal)
}

// hideInNotices makes no exception for a client that asks for credentials: notices are stored with the deploy, where readers see them.
func (p *planner) hideInNotices(notices []project.PlanNotice) {
	for i, n := range notices {
		if n.Code == project.RiskDatabaseLogin {
			continue // It has no value. If the former password is "postgres", to hide that word would break its command.
		}
		notices[i].Text = p.hidden.Message(n.Text)
	}
}

// ValuesToHide returns nil for a client that has asked for credentials.
func ValuesToHide(r feature.Request, values *redact.Values) *redact.Values {
	if r.Query.Has(redact.Query) {
		return nil
	}
	return values
}

// hideInOtherObjects hides credentials in all changes but the updates of services, unless hidden is nil.
func hideInOtherObjects(changes []project.Change, from, to ledger.Revision, hidden *redact.Values) {
	before, after := sync.OnceValue(from.Objects), sync.OnceValue(to.Objects)
	for _, c := range changes {
		updatesService := c.Kind == ledger.KindService && c.Action == project.Update
		if hidden == nil || len(c.Fields) == 0 || updatesService {
			continue
		}
		hide := hidden.InDiff(jsondiff.Flatten(ledger.Encode(before()[c.Kind][c.Name]), ledger.Encode(after()[c.Kind][c.Name]), jsondiff.Readable))
		for i, f := range c.Fields {
			c.Fields[i].Old, c.Fields[i].New = hide(f.Path, f.Old, f.New)
		}
	}
}
