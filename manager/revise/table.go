package revise

// Value is something in a spec that can outlast its version.
type Value string

// The values, as the manual names them.
const (
	Replicas      Value = "replicas"
	Secrets       Value = "versions of secrets"
	Logins        Value = "logins that a database has accepted"
	Variables     Value = "variables from `skein env`"
	Credentials   Value = "credentials from a deploy's variables" // The row of Variables decides them.
	Gates         Value = "passwords and allowlists"
	PrivatePorts  Value = "addresses of database ports"
	Policies      Value = "backups and standby copies"
	OtherSettings Value = "other settings that no version owns"
	Maintenance   Value = "maintenance mode"
)

// rule keeps one value in the drafts of a revision.
type rule func(*revision)

// table has the rule for each value and intent. Without a rule, the value is as the writer wants it. Rows apply from the top.
var table = []struct {
	value  Value
	stages []Stage
	rules  [intents]rule
}{
	{Replicas, []Stage{AtOnce, Choosing, Planning, Sending}, [intents]rule{
		FromFile:   each(keepReplicas),
		ByHand:     each(keepAutoscaledReplicas),
		BackToGood: each(keepScaling),
	}},
	{Secrets, []Stage{AtOnce, Choosing, Planning, Sending}, [intents]rule{
		FromFile:   each(takeCurrentSecrets),
		ByHand:     each(keepUnnamedSecrets),
		BackToGood: each(keepRotations),
		Exact:      each(keepOnlyRotations),
	}},
	// This row comes before those that warn of earlier values. It leaves out Choosing: a deploy that has only changed a login would look
	// like no change, and a rollback would skip it for older code.
	{Logins, []Stage{AtOnce, Planning}, [intents]rule{
		BackToGood: keepAcceptedLogins,
		Exact:      keepAcceptedLogins,
	}},
	{Variables, []Stage{AtOnce, Choosing}, [intents]rule{
		// The client reads a file with the variables that are set.
		BackToGood: keepLaterVariables,
		Exact:      warnOfEarlierVariables,
	}},
	{Secrets, []Stage{AtOnce, Planning}, [intents]rule{
		BackToGood: each(warnOfEarlierSecrets),
		Exact:      each(warnOfEarlierSecrets),
	}},
	{Gates, []Stage{AtOnce, Planning, Sending, AllSent}, [intents]rule{
		FromFile:   keepUnnamedGates,
		BackToGood: keepGatesInForce,
		Exact:      keepGatesInForce,
	}},
	{PrivatePorts, []Stage{AtOnce, Planning, Sending}, [intents]rule{
		FromFile:   each(keepUnnamedAddresses),
		BackToGood: each(keepPortsClosed),
		Exact:      each(keepPortsClosed),
	}},
	{Policies, []Stage{AtOnce, Planning, Sending, AllSent}, [intents]rule{
		FromFile:   keepUnnamedPolicies,
		BackToGood: keepPoliciesInForce,
		Exact:      keepPoliciesInForce,
	}},
	{OtherSettings, []Stage{AtOnce, Planning, Sending}, [intents]rule{
		FromFile:   each(keepOtherSettings),
		BackToGood: each(keepOtherSettings),
		Exact:      each(keepOtherSettings),
	}},
	{OtherSettings, []Stage{AtOnce, Choosing, Planning, Sending}, [intents]rule{
		FromFile:   each(keepHostnames),
		BackToGood: each(keepHostnames),
		Exact:      each(keepHostnames),
	}},
	{Maintenance, []Stage{Planning}, [intents]rule{
		FromFile:   each(keepMaintenance),
		BackToGood: each(keepMaintenance),
	}},
	{Maintenance, []Stage{AtOnce}, [intents]rule{
		BackToGood: each(keepSwitchedMaintenance),
	}},
	// A plan has decided all of the above. Only scaling and rotations can come between it and its step without failing the deploy.
	{Replicas, []Stage{InTurn}, [intents]rule{
		FromFile:   each(keepAdjustedSincePlan),
		ByHand:     each(keepAdjustedSincePlan),
		BackToGood: each(keepAdjustedSincePlan),
	}},
}

// each makes a rule of one that looks at a single service.
func each(keep func(*revision, *draft)) rule {
	return func(r *revision) {
		for _, d := range r.drafts {
			keep(r, d)
		}
	}
}
