package store

// EnvOf returns the environment in a task's spec; nil if the spec is gone.
func EnvOf(tx ReadTx, t *Task) []string {
	svc := tx.Service(t.ServiceID)
	if svc == nil || svc.Revs[t.Revision] == nil || svc.Revs[t.Revision].TaskTemplate.ContainerSpec == nil {
		return nil
	}
	return svc.Revs[t.Revision].TaskTemplate.ContainerSpec.Env
}
