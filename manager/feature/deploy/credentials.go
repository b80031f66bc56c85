package deploy

import (
	"context"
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
func (r *request) confidential(tx store.ReadTx) *redact.Values {
	return r.addOwnValues(tx, appvars.Confidential(tx, r.stack))
}

// confidential also keeps the names of the services that a plan removes, which its copy of the cluster no longer has.
func (p *planner) confidential(tx store.ReadTx) *redact.Values {
	values := p.request.confidential(tx)
	for _, svc := range p.before.Services {
		if svc.Spec != nil {
			values.AddPublic(svc.Spec)
		}
	}
	return values
}

// confidentialInSpecs is confidential for the changes of a plan.
func (r *request) confidentialInSpecs(tx store.ReadTx) *redact.Values {
	var changing map[string]string
	if r.intent == project.IntentVariables {
		changing = r.change.set
	}
	return r.addOwnValues(tx, appvars.ConfidentialInSpecs(tx, r.stack, r.Source, changing))
}

func (r *request) addOwnValues(tx store.ReadTx, values *redact.Values) *redact.Values {
	ofEnvFiles := variables.EnvFileKeys{}
	if r.Source != nil {
		ofEnvFiles.Add(r.Source.Uses)
		values.AddVariables(r.Source.Values)
		values.AddVariables(r.Source.Shadowed)
	}
	if r.intent == project.IntentVariables {
		values.AddVariables(r.change.set)
	}
	for _, s := range r.Services {
		values.AddVariables(ofEnvFiles.ValuesIn(&s.Spec))
	}

	appvars.AddPublic(tx, r.stack, values)
	for _, s := range r.Services {
		values.AddPublic(&s.Spec)
	}
	return values
}

func (m *Maker) hideInRefusal(req *request, refusal error) error {
	var values *redact.Values
	if err := m.Store.View(func(tx store.ReadTx) { values = req.confidential(tx) }); err != nil {
		return err
	}
	return values.Error(refusal)
}

// hideInNotices makes no exception for a client that asks for credentials: notices are stored with the deploy, where readers see them.
func (p *planner) hideInNotices(notices []project.PlanNotice) {
	for i, n := range notices {
		notices[i].Text = p.hidden.Message(n.Text)
	}
}

// rememberValues is for a change that is stored without a deploy.
func (c *variableChange) rememberValues(tx store.WriteTx) {
	values := appvars.Confidential(tx, c.stack)
	values.AddVariables(c.Set)
	appvars.Remember(tx, c.stack, values)
}

// valuesToHide returns nil for a client that has asked for credentials.
func valuesToHide(r feature.Request, values *redact.Values) *redact.Values {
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

// exposedValues answers agent/api/access.
func (s *server) exposedValues(_ context.Context, r feature.Request) (any, error) {
	var exposed redact.Exposed
	err := s.Store.View(func(tx store.ReadTx) { exposed = appvars.ConfidentialInSpecs(tx, r.Ref, nil, nil).Exposed() })
	return exposed, err
}
