package migrate

import (
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/store"
)

const (
	// By the id of the deploy.
	deployRecords   documents = "deploys"
	deployRevisions documents = "deploy-revisions"
	activeDeploys   documents = "deploys-active"

	// By the name of the stack.
	routesInTransit documents = "routes-in-transit"
)

// rulesOfDeploys are what a deploy tells the orchestrator, placement and the proxies until its verdict, by the id of the service.
var rulesOfDeploys = []documents{"planned-nodes", "update-batches", "update-keeps-fallback", "update-forced", "update-awaits-answers", "update-recalled"}

const endedByUpgrade = "an older version of Skein began this deploy, and the upgrade has ended it: deploy again"

// endOldDeploys fails the deploys in progress whose records lack what a verdict and a rollback need today. Their stacks stay as they
// are, as those of superseded deploys do: the next deploy answers for their services, and can return to the last good revision.
var endOldDeploys = step{
	name:    "end-old-deploys",
	objects: namesIn(activeDeploys),
	changes: endOldDeploy,
}

func endOldDeploy(tx store.ReadTx, id string) []*api.Change {
	record := deployRecords.Get(tx, id).Value
	state := get[string](record, "State")
	isInProgress := state == "running" || state == "rolling back"
	if !isInProgress || hasTodaysRecord(record) {
		return nil
	}

	changes := rewriteDocument(tx, deployRecords, id, failDeploy)
	changes = append(changes, activeDeploys.Delete(id))

	for _, service := range get[map[string]struct{ ID string }](deployRevisions.Get(tx, id).Value, "Services") {
		for _, rules := range rulesOfDeploys {
			if tx.Document(rules.ID(service.ID)) != nil {
				changes = append(changes, rules.Delete(service.ID))
			}
		}
	}

	// The next deploy still needs the passwords of the routes that this one has found.
	return append(changes, rewriteDocument(tx, routesInTransit, get[string](record, "Stack"), func(transit fields) {
		delete(transit, "Sending")
		delete(transit, "Completed")
	})...)
}

// hasTodaysRecord is true from release 0.10.0 on. Release 0.9.0 judged the answers of each service by itself, and the releases before it
// did not note what a deploy found.
func hasTodaysRecord(record fields) bool {
	judgesEachService := record["Site"] == nil && slices.ContainsFunc(get[[]fields](record, "Steps"), hasAnswers)
	return record["Before"] != nil && !judgesEachService
}

func failDeploy(record fields) {
	// A rollback keeps the cause that has begun it.
	cause := get[fields](record, "Cause")
	if cause == nil {
		cause = fields{}
		cause.set("Message", endedByUpgrade)
	} else {
		cause.set("Message", get[string](cause, "Message")+"; the rollback did not finish: "+endedByUpgrade)
	}

	record.set("State", "failed")
	record.set("Cause", cause)
	record.set("Ended", time.Now().UTC())
	delete(record, "DependedOn")
}
