package revise

import (
	"cmp"

	"skein/manager/api/hostaddr"
	"skein/manager/api/knownport"
	"skein/manager/api/project"
)

// keepUnnamedAddresses gives a private port without a label the one in force. That is for "stack deploy" and Docker's client, whose
// default is public. The plan of any other deploy has labelled all such ports.
func keepUnnamedAddresses(r *revision, d *draft) {
	if d.have == nil {
		return
	}

	for _, port := range hostaddr.Undecided(d.Spec) {
		key := hostaddr.Key(port.PortConfig)
		switch kept := d.labelInForce(port); kept {
		case "":
		case hostaddr.Public:
			d.setLabel(key, kept)
		default:
			d.setLabel(key, kept)
			r.say(project.Warns, `port %s of %s stays on %s. To open it, put "0.0.0.0:" before it, or with Docker's client set the label %s=%s`,
				port, d.Spec.Name, kept, key, hostaddr.Public)
		}
	}
}

// keepPortsClosed keeps a rollback from opening a private port that has been closed since, and from forgetting that one is public on purpose.
func keepPortsClosed(r *revision, d *draft) {
	if d.have == nil {
		return
	}

	for _, port := range knownport.PrivateOf(d.Spec) {
		if hostaddr.Of(d.Spec.Labels, port.PortConfig) != nil {
			continue
		}

		key := hostaddr.Key(port.PortConfig)
		switch kept := d.labelInForce(port); {
		case kept == hostaddr.Public:
			d.setLabel(key, kept)
		case kept != "":
			d.setLabel(key, kept)
			r.say(project.Informs, "port %s of %s stays on %s, although the earlier version had it public", port, d.Spec.Name, kept)
		case !hostaddr.Publishes(d.have.Spec, key):
			r.say(project.Exposes, "port %s of %s is public again, as in the earlier version", port, d.Spec.Name)
		}
	}
}

// labelInForce returns the label that a port has now, or "". One with a new published number has the addresses of its container's port.
func (d *draft) labelInForce(port knownport.Private) (value string) {
	inForce := d.have.Spec
	if key := hostaddr.Key(port.PortConfig); hostaddr.Publishes(inForce, key) {
		return inForce.Labels[key]
	}

	for _, old := range knownport.PrivateOf(inForce) {
		if old.TargetPort == port.TargetPort && hostaddr.Of(inForce.Labels, old.PortConfig) != nil {
			value = cmp.Or(value, inForce.Labels[hostaddr.Key(old.PortConfig)])
		}
	}
	return value
}

func (d *draft) setLabel(key, value string) {
	if d.Spec.Labels == nil {
		d.Spec.Labels = map[string]string{}
	}
	d.Spec.Labels[key] = value
}
