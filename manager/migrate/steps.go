package migrate

// steps are in the order in which they run. A later step may rely on the earlier ones.
var steps = []step{
	// Deploys and their history.
	endOldDeploys, // It knows a deploy of 0.9.0 by the field that the next step removes.
	answersBySite,
	revisionsWithoutOneOffs,
	fallbacksWithoutOneOffs,

	// Passwords in the errors of backups.
	backupsWithoutArguments,
	alertsWithoutArguments,
	resolvedAlertsWithoutArguments,

	// Volumes, backups and images.
	standbySources,
	imageOwners,

	// Alerts and certificates.
	certificatePauses,
}
