package revise

import "skein/manager/api/hostname"

// keepHostnames keeps the mark that a service got when it was created. No file has it.
func keepHostnames(_ *revision, d *draft) {
	if d.have == nil || d.Spec.Labels == nil {
		return
	}
	if mark := d.have.Spec.Labels[hostname.Label]; mark != "" {
		d.Spec.Labels[hostname.Label] = mark
	}
}
