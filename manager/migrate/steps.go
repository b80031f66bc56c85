package migrate

// steps are in the order in which they run. A later step may rely on the earlier ones.
var steps = []step{
	// Deploys and their history.

	// Volumes, backups and images.

	// Alerts and certificates.
}
