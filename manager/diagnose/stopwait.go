package diagnose

// checkStopWait explains new tasks that wait for old ones to stop. That ends by itself, so it is no problem.
func (s *service) checkStopWait() []Finding {
	wait := s.health().StopWait
	if wait == nil {
		return nil
	}
	if !wait.StartFirstHelps {
		return []Finding{advice("waits-for-stop", Fix{}, "%s", wait.Text)}
	}

	const effect = "That starts the waiting tasks now, and restarts none. Run it only if old and new tasks may run side by side."
	fix := run("skein service update --detach --update-order start-first {}", s.Spec.Name).WithNote(effect)
	if stack := s.Spec.Labels[stackLabel]; stack != "" {
		fix = fix.WithNote("Set deploy.update_config.order: start-first in the Compose file of stack %s too, or the next deploy undoes it.", stack)
	}
	return []Finding{advice("waits-for-stop", fix, "%s", wait.Text)}
}
