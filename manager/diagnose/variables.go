package diagnose

import (
	"time"

	"skein/manager/api/project"
	"skein/runtime/shellquote"
)

// This file has the advice for changes of variables, which neither a rollback nor an edit of the file undoes.

// variableChangeAt returns the change of variables that was being rolled out at some time; nil if none was.
func variableChangeAt(deploys []project.Deploy, at time.Time) *project.Deploy {
	for _, d := range deploys {
		wasRunning := !at.Before(d.Started) && (d.Ended.IsZero() || !at.After(d.Ended))
		if wasRunning && d.Source == project.FromEnv {
			return &d
		}
	}
	return nil
}

func fixVariables(d project.Deploy) Fix {
	return Fix{}.WithNote("Variables were changed. The values: skein stack diff --show-credentials %s %d. To correct one: skein env set --stack %[1]s NAME=VALUE", shellquote.Word(d.Stack), d.Revision)
}

func fixFailedDeploy(d project.Deploy) Fix {
	if d.Source == project.FromEnv {
		return fixVariables(d)
	}
	return Fix{}.WithNote("Correct the file and deploy again. The logs: skein deploy inspect %s", shellquote.Word(d.ID))
}
