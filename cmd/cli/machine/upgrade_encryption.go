package machine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/printable"
	"skein/manager/api/relayed"
	"skein/manager/api/site"
)

const (
	// switchLimit is how long a switch of encryption may take, in either direction.
	switchLimit = time.Minute
	// directLimit is how long the nodes get to find direct paths after the switch. They probe each other at least every 20 seconds.
	directLimit = 30 * time.Second
)

const plainTextFixes = `To encrypt it anyway, run "skein cluster set encryption=on". To accept plain text, run "skein cluster set encryption=off".`

// planEncryption adds the last step of an upgrade, which encrypts a plain cluster whose owner never chose.
func (v *upgradeVerb) planEncryption(p *planner, pl *plan, toUpgrade []string) {
	// The way back to an earlier release changes nothing else.
	if v.Release.FeatureLevel < api.FeatureLevel || !p.isPlainWithoutChoice() {
		return
	}

	// Like the other notes on the plan, this stays out of its table, which may be JSON.
	if obstacles := p.obstaclesToEncryption(v.Release.Version, toUpgrade); len(obstacles) == 0 {
		fmt.Fprintf(v.Err, "The last step encrypts the traffic between the nodes, if all have the kernel's WireGuard and UDP %d is open between them. "+
			"To keep plain text: skein cluster set encryption=off\n", api.CryptPort)
	} else if v.PlanOnly {
		fmt.Fprintln(v.Err, staysPlain(obstacles))
	}

	pl.then(func(ctx context.Context) error {
		// The nodes have their new version whatever happens here, so a failure is only a warning.
		if err := p.encryptAfterUpgrade(ctx, v.Release.Version); err != nil && ctx.Err() == nil {
			p.warn("%v", err)
		}
		return ctx.Err()
	})
}

// isPlainWithoutChoice reports whether an upgrade may encrypt the cluster. It is false for a cluster that encrypts, also if an
// interrupted upgrade has switched it on: its owner may rely on that by now, so no later run may switch it back.
func (p *planner) isPlainWithoutChoice() bool {
	// Without a row of the mesh, the state is unknown.
	return len(p.network) > 0 && !p.encrypts() && site.ChosenEncryption(p.swarm.Spec.Labels) == ""
}

// obstaclesToEncryption says which nodes are not ready for encryption. What the nodes in toUpgrade have is not known yet.
func (p *planner) obstaclesToEncryption(version string, toUpgrade []string) (obstacles []string) {
	var lackModule []string
	for _, n := range p.nodes {
		switch {
		case slices.Contains(toUpgrade, n.ID):
		case trouble(n) != nil:
			obstacles = append(obstacles, trouble(n).Error())
		case n.Description.Engine.EngineVersion != version:
			obstacles = append(obstacles, fmt.Sprintf("node %s does not run version %s", nameOf(n), version))
		case !site.HasKernelWireGuard(n):
			lackModule = append(lackModule, nameOf(n))
		}
	}

	if len(lackModule) > 0 {
		names := strings.Join(checkup.Few(lackModule), ", ")
		obstacles = append(obstacles, fmt.Sprintf("the kernel module wireguard is not in use on %s (without it, %s)", names, site.WithoutKernelWireGuard))
	}
	return obstacles
}

func staysPlain(obstacles []string) string {
	return "Traffic between the nodes stays plain text: " + printable.Line(strings.Join(checkup.Few(obstacles), ", ")) + ". " + plainTextFixes
}

// encryptAfterUpgrade switches encryption on, and back if the nodes then depend on a relay. A plain cluster has no tunnels
// that could be tried beforehand.
func (p *planner) encryptAfterUpgrade(ctx context.Context, version string) error {
	if err := p.refresh(ctx); err != nil {
		return err
	}
	if !p.isPlainWithoutChoice() {
		return nil
	}
	if p.swarm.Spec.Labels[site.LabelSwitchedBack] != "" {
		if err := p.finishSwitchBack(ctx); err != nil || !p.isPlainWithoutChoice() {
			return err
		}
	}
	if obstacles := p.obstaclesToEncryption(version, nil); len(obstacles) > 0 {
		return errors.New(staysPlain(obstacles))
	}

	plainPaths, err := p.cluster().paths(ctx, relayed.Sources(p.network)...)
	if err != nil {
		return errors.New(staysPlain([]string{"the paths cannot be measured: " + err.Error()}))
	}

	p.print("Turning encryption on. No task restarts.")
	if err := p.setEncryption(ctx, encryptionOn, ""); err != nil {
		return err
	}
	failure := p.awaitEncryption(ctx, encryptionOn)
	if failure == nil {
		failure = p.awaitDirectPaths(ctx, plainPaths)
	}
	if failure == nil {
		return nil
	}

	if err := p.switchBack(ctx); err != nil {
		return fmt.Errorf(`%w, and the switch back to plain text has not finished: %w. See "skein doctor"`, failure, err)
	}
	return fmt.Errorf(`encryption was turned off again: %w. Open UDP %d between the nodes, also in the provider's firewall, and run "skein upgrade" again`,
		failure, api.CryptPort)
}

// awaitEncryption returns when all live nodes have applied the end of a switch.
func (p *planner) awaitEncryption(ctx context.Context, want string) error {
	return await(ctx, switchLimit, func(ctx context.Context) error {
		if err := p.readCluster(ctx); err != nil {
			return err
		}
		for _, row := range p.network {
			if row.Waiting() != "" {
				return errors.New(row.Waiting())
			}
			if row.Live && row.Applied < row.Desired {
				return fmt.Errorf("%s has not applied the change", row.Hostname)
			}
		}
		if len(p.network) == 0 || p.encryption() != want {
			return fmt.Errorf("encryption is not %s yet", want)
		}
		return nil
	})
}

func (p *planner) awaitDirectPaths(ctx context.Context, plainPaths []endpoint.NetPath) error {
	return await(ctx, directLimit, func(ctx context.Context) error {
		paths, err := p.cluster().paths(ctx, relayed.Sources(p.network)...)
		if err != nil {
			return err
		}
		return checkDirect(p.network, plainPaths, paths)
	})
}

// checkDirect returns nil if each path was measured and works, and none has a needless relay. plainPaths are from before the switch.
func checkDirect(rows []endpoint.NetStatusRow, plainPaths, paths []endpoint.NetPath) error {
	for _, path := range paths {
		if path.Err != "" {
			return fmt.Errorf("%s has not measured its paths: %s", path.From, path.Err)
		}
		if path.Lost >= path.Sent {
			return fmt.Errorf("%s does not reach %s", path.From, path.To)
		}
	}
	if pairs := relayed.Unexpected(rows, slices.Concat(plainPaths, paths)); len(pairs) > 0 {
		return fmt.Errorf("a manager had to relay the traffic between %s", relayed.Names(pairs))
	}
	return nil
}

// switchBack undoes this run's switch. Only encryption=off ends encryption, so a second label notes that it is not the owner's choice.
func (p *planner) switchBack(ctx context.Context) error {
	if err := p.refresh(ctx); err != nil {
		return err
	}
	if site.ChosenEncryption(p.swarm.Spec.Labels) == encryptionOff {
		return nil // the owner was faster
	}
	if err := p.setEncryption(ctx, encryptionOff, "yes"); err != nil {
		return err
	}
	return p.finishSwitchBack(ctx)
}

// finishSwitchBack removes both labels, but only once the cluster is plain: without a label, it would stay encrypted.
func (p *planner) finishSwitchBack(ctx context.Context) error {
	if err := p.awaitEncryption(ctx, encryptionOff); err != nil {
		return err
	}
	if site.ChosenEncryption(p.swarm.Spec.Labels) != "" {
		return nil // the owner has chosen meanwhile
	}
	return p.setEncryption(ctx, "", "")
}
