package appvars

import (
	"encoding/json"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/store"
)

// ConfidentialInLogs is ConfidentialOf with the contents of the service's secrets. Uploaded project files are stored as secrets too,
// but are left out: their lines are source code, which a traceback must show. The service may be nil.
func ConfidentialInLogs(tx store.ReadTx, svc *store.Service) *redact.Values {
	values := ConfidentialOf(tx, svc)
	for _, secret := range secretsOf(tx, svc) {
		if labelsOf(secret)[project.LabelFile] == "" {
			values.AddSecret(secret.Data)
		}
	}
	return values
}

// ConfidentialInStackLogs is ConfidentialInLogs for a service that was removed. It may have had any secret of its stack.
func ConfidentialInStackLogs(tx store.ReadTx, stack string) *redact.Values {
	values := Confidential(tx, stack)
	for _, secret := range tx.Dependencies("secret") {
		labels := labelsOf(secret)
		if labels[api.StackLabel] == stack && labels[project.LabelFile] == "" {
			values.AddSecret(secret.Data)
		}
	}
	return values
}

// ConfidentialInAlerts is ConfidentialInLogs with the project files, for the single line that leaves the cluster in an alert.
func ConfidentialInAlerts(tx store.ReadTx, svc *store.Service) *redact.Values {
	values := ConfidentialOf(tx, svc)
	for _, secret := range secretsOf(tx, svc) {
		values.AddSecret(secret.Data)
	}
	return values
}

// secretsOf returns, by id, the secrets of each revision that has tasks.
func secretsOf(tx store.ReadTx, svc *store.Service) map[string]*store.Dependency {
	if svc == nil {
		return nil
	}

	secrets := map[string]*store.Dependency{}
	for _, spec := range svc.Revs {
		container := spec.TaskTemplate.ContainerSpec
		if container == nil {
			continue
		}
		for _, ref := range container.Secrets {
			if secret := tx.Dependency(ref.SecretID); secret != nil {
				secrets[ref.SecretID] = secret
			}
		}
	}
	return secrets
}

func labelsOf(secret *store.Dependency) map[string]string {
	var spec swarm.SecretSpec
	_ = json.Unmarshal(secret.SpecJson, &spec) // control encoded it
	return spec.Labels
}
