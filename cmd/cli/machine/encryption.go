package machine

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"skein/manager/api/site"
)

// States of a cluster's encryption.
const (
	encryptionOff      = "off"
	encryptionStarting = "starting"
	encryptionOn       = "on"
)

func (p *planner) encryption() string {
	for _, row := range p.network {
		if row.Encryption != "" {
			return row.Encryption
		}
	}
	return encryptionOff
}

// encrypts reports whether the cluster encrypts, or is about to.
func (p *planner) encrypts() bool {
	return p.encryption() == encryptionOn || p.encryption() == encryptionStarting
}

// setEncryption changes site.LabelEncryption and site.LabelSwitchedBack in one update. An empty value removes its label.
func (p *planner) setEncryption(ctx context.Context, encryption, switchedBack string) error {
	err := await(ctx, electionLimit, func(ctx context.Context) error {
		if err := p.readCluster(ctx); err != nil {
			return err
		}
		cluster := withLabel(p.swarm, site.LabelEncryption, encryption)
		return p.cluster().updateCluster(ctx, withLabel(cluster, site.LabelSwitchedBack, switchedBack))
	})
	return p.via.failed("set the cluster's encryption", err)
}

// chooseEncryption encrypts a new cluster unless the owner accepts plain text. An existing cluster stays as it is,
// but a plain one that never chose does not grow onto public addresses.
func (a *addition) chooseEncryption() error {
	public := slices.ContainsFunc(a.addresses, site.Public)
	chosePlain := a.plainText || site.ChosenEncryption(a.swarm.Spec.Labels) == encryptionOff
	a.encrypted = a.encrypts()
	alternative := `run "skein cluster set encryption=off"`
	if a.founder != nil {
		a.encrypted = !a.plainText
		alternative = "pass --plain-text"
	}
	if a.encrypted && a.plainText {
		return fmt.Errorf("--plain-text: the cluster is encrypted. To change that for all nodes, %s", alternative)
	}
	var refusals []error
	for _, h := range a.named {
		turnsPublic := slices.ContainsFunc(a.moves, func(m addressMove) bool { return m.host == h && m.turnsPublic() })
		if !a.isNew(h) && !turnsPublic {
			continue
		}
		if public && !a.encrypted && !chosePlain {
			return errors.New(`traffic between the nodes would cross public addresses in plain text: run "skein cluster set encryption=on" first, or pass --plain-text`)
		}
		if a.encrypted && !h.facts.is("encrypts") {
			refusals = append(refusals, fmt.Errorf("machine %s cannot encrypt: it has neither the kernel module wireguard nor /dev/net/tun. "+
				"Load the module, or ask the provider to enable TUN. With TUN, %s. To send traffic between the nodes unprotected, %s",
				h, site.WithoutKernelWireGuard, alternative))
		}
	}
	return errors.Join(refusals...)
}

// checkEncryption compares what the nodes report with the plan.
func (a *addition) checkEncryption() error {
	if !a.encrypted {
		return nil
	}
	for _, row := range a.network {
		if row.CannotEncrypt != "" && slices.Contains(nodeIDs(a.named), row.NodeID) {
			return fmt.Errorf("node %s cannot encrypt: %s", row.Hostname, row.CannotEncrypt)
		}
	}
	if a.encryption() != encryptionOn {
		return fmt.Errorf(`encryption is %s: run "skein cluster set encryption=on"`, a.encryption())
	}
	return nil
}
