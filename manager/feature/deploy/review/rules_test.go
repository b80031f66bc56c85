package review

import (
	"testing"

	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

func TestEachCodeHasOneRule(t *testing.T) {
	rules := map[project.RiskCode]int{}
	for _, rule := range Rules {
		rules[rule.Code]++
		if rules[rule.Code] > 1 || len(rule.For) == 0 {
			t.Errorf("%s has a second rule, or one without intents", rule.Code)
		}
	}

	for _, code := range project.ClientRisks {
		if rules[code] == 0 {
			t.Errorf("managers would drop a client's risk %s", code)
		}
	}
}

func TestWhichRisksOfAClientRefuse(t *testing.T) {
	for _, test := range []struct {
		name      string
		intent    project.Intent
		isPreview bool
		code      project.RiskCode
		allowed   string
		want      project.RiskCode
	}{
		{name: "with its code", code: project.RiskCutValue, want: project.RiskCutValue},
		{name: "by stack deploy", intent: project.IntentStackDeploy, code: project.RiskCutValue, want: project.RiskCutValue},
		{name: "of a client without codes", want: project.RiskOther},
		{name: "of a later client", code: "not-yet-known", want: project.RiskOther},
		{name: "with the code of a managers' rule", code: project.RiskLostHosts, want: project.RiskOther},
		{name: "allowed by its name", code: project.RiskCutValue, allowed: "KEY"},
		{name: "not by its code", code: project.RiskCutValue, allowed: string(project.RiskCutValue), want: project.RiskCutValue},
		{name: "not by another name", code: project.RiskCutValue, allowed: "OTHER", want: project.RiskCutValue},
		{name: "in a preview", isPreview: true, code: project.RiskCutValue},
		{name: "in a rollback", intent: project.IntentRollback, code: project.RiskCutValue},
	} {
		t.Run(test.name, func(t *testing.T) {
			change := &Change{Intent: test.intent, IsPreview: test.isPreview, Stack: "shop", Project: &project.Project{}, Plan: &project.Plan{}}
			change.Client.Risks = []project.Risk{{Code: test.code, Name: "KEY", Cause: "cause", Fix: "Fix"}}

			var notices []project.PlanNotice
			storetest.NewCluster(t, nil).View(func(tx store.ReadTx) {
				change.Cluster = tx
				notices = Judge(Find(change, AfterPlan), []string{test.allowed}, true)
			})

			var got project.RiskCode
			for _, notice := range notices {
				if notice.Refuses {
					got += notice.Code
				}
			}
			if got != test.want {
				t.Errorf("refused by %q, want %q", got, test.want)
			}
		})
	}
}
