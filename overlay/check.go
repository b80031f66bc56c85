package overlay

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"syscall"

	"skein/overlay/link"
	"skein/overlay/netns"
)

// Comparing means to apply the record once more while an audit watches every write (link.Audit): what would be written is a difference. So
// all that Set, SetBridges and AddSandbox write is compared, whatever it is, and nothing has to be told to the comparison but the few
// things that are made by no write: namespaces and sockets.

// Report is what a comparison found.
type Report struct {
	Findings []link.Finding
	More     int // findings beyond those listed
}

// Check compares everything with the kernel and mends what differs. Before the first Set it leaves networks alone. It works table by table,
// so that a change has to wait for one table only.
func (d *Driver) Check(ctx context.Context) error { return d.check(ctx, true) }

func (d *Driver) check(ctx context.Context, withEntries bool) error {
	report, err := d.compare(ctx, link.NewAudit(false), withEntries)
	d.mended.Add(uint64(len(report.Findings) + report.More))
	for i, f := range report.Findings {
		if i == maxLogged {
			d.log.Warn("more network differences were found than logged", "differences", len(report.Findings)+report.More-i)
			break
		}
		d.log.Warn("network state differed from the desired state; repairing it", "table", f.Table, "kind", f.Kind, "object", f.Object, "state", f.State, "err", f.Err)
	}
	return err
}

// checkIfChanged is Check if something may have changed since the last one, and reports whether it was so.
func (d *Driver) checkIfChanged(ctx context.Context) (bool, error) {
	d.mu.Lock()
	suspect := d.drift.suspect(d)
	withEntries := d.drift.takeEntriesSuspect()
	d.mu.Unlock()
	if !suspect {
		return false, nil
	}
	return true, d.check(ctx, withEntries)
}

// Mended counts the differences that Check found since the driver was made.
func (d *Driver) Mended() uint64 { return d.mended.Load() }

// maxLogged bounds the lines that one check writes.
const maxLogged = 50

// Compare compares everything with the kernel and names each difference. With repair they are mended at once; the error tells what could not
// be mended or not be compared.
func (d *Driver) Compare(ctx context.Context, repair bool) (Report, error) {
	return d.compare(ctx, link.NewAudit(!repair), true)
}

// compare looks at the cluster's entries (see drift) only if withEntries is set, or once it has found another difference.
func (d *Driver) compare(ctx context.Context, a *link.Audit, withEntries bool) (Report, error) {
	errs := []error{d.reaper.WaitAll(ctx),
		d.audited(a, "mesh", func() error { return d.checkMesh(a, withEntries) })}
	d.mu.Lock()
	networks := slices.Clone(d.cfg.Networks)
	d.mu.Unlock()
	for i := range networks {
		if ctx.Err() == nil {
			errs = append(errs, d.audited(a, "network "+networks[i].Name, func() error { return d.networks.check(a, networks[i].ID, withEntries) }))
		}
	}
	errs = append(errs, d.audited(a, "bridges", func() error {
		if d.bridges.Len() == 0 {
			d.resolver.update()
			return nil
		}
		return errors.Join(d.bridges.Repair(), d.bridgesChanged())
	}), d.audited(a, "firewall", func() error { return d.passFirewalls(true) }), d.checkSandboxes(ctx, a), ctx.Err())
	var r Report
	r.Findings, r.More = a.Findings()
	err := errors.Join(errs...)
	if err != nil || a.Count() > 0 {
		a = nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.drift.compared(a)
	return r, err
}

func (d *Driver) step(f func() error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.operations++
	err := f()
	if err != nil { // a table may be left unwritten
		d.drift.entriesSuspect = true
	}
	return err
}

// audited carries out f while the audit watches all that it may write with. An error of a dry run follows from what was found, because what is
// missing is not made.
func (d *Driver) audited(a *link.Audit, table string, f func() error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	defer d.reaper.Pause()()
	first := a.Count()
	a.Enter(table)
	d.watch(a)
	err := f()
	d.watch(nil)
	switch {
	case err == nil:
	case !a.Dry():
		a.Failed(first, err)
	case a.Count() > first:
		err = nil
	default:
		a.Add("table", table, "cannot be compared: "+err.Error())
		err = nil
	}
	return err
}

func (d *Driver) watch(a *link.Audit) {
	d.host.Watch(a)
	d.networks.watch(a)
}

func (d *Driver) checkMesh(a *link.Audit, withEntries bool) error {
	if !d.have {
		return nil
	}
	before := d.underlay.addr()
	d.underlay.locate()
	withEntries = withEntries || d.underlay.addr() != before // the table lists the addresses of nodes
	left, err := d.networks.leftRouters()
	for _, f := range left {
		a.Add("namespace", f, "surplus")
	}
	if a.Dry() {
		defer d.mesh.forget() // nothing of it was written
	} else {
		d.networks.removeRouters(true)
	}
	err = errors.Join(err, d.encryption.apply(true))
	if !withEntries && d.mesh.written != nil {
		if setUpErr := d.mesh.setUp(); setUpErr == nil && a.Count() == 0 {
			return err
		}
	}
	return errors.Join(err, d.mesh.apply(kernelUnknown))
}

// checkSandboxes looks at the outer ends of all endpoints, and at what answers names inside. The inner ends belong to the containers.
func (d *Driver) checkSandboxes(ctx context.Context, a *link.Audit) error {
	d.mu.Lock()
	if d.have && !a.Dry() {
		d.updateSandboxes(ctx)
		d.takeWaiting(ctx)
	}
	ids := slices.Sorted(maps.Keys(d.sandboxes))
	d.mu.Unlock()
	var damaged []string
	err := d.audited(a, "containers", func() error {
		links := map[*link.Conn]map[string]link.Link{}
		var errs []error
		for _, id := range ids {
			b := d.sandboxes[id]
			if b == nil || ctx.Err() != nil { // it went meanwhile
				continue
			}
			a.Enter("container " + id[:min(len(id), 12)])
			ok, err := d.checkSandbox(a, b.spec, links)
			if !ok {
				damaged = append(damaged, id)
			} else if err != nil {
				errs = append(errs, fmt.Errorf("network of container %s: %w", id, err))
			}
		}
		return errors.Join(errs...)
	})
	if a.Dry() {
		return err
	}
	for _, id := range damaged {
		e := d.step(func() error {
			if b := d.sandboxes[id]; b != nil {
				return d.mendSandbox(ctx, b.spec)
			}
			return nil
		})
		if e != nil {
			err = errors.Join(err, fmt.Errorf("network of container %s: %w", id, e))
		}
	}
	return err
}

// remount gives a container's namespace its file back, which somebody removed. The socket of its names is in it.
func (d *Driver) remount(id string) error {
	conn, ok := d.resolver.server.Socket(id).(syscall.Conn)
	if !ok {
		return errors.New("its network namespace cannot be found: restart the container")
	}
	ns, err := link.NSOfSocket(conn)
	if err != nil {
		return err
	}
	defer ns.Close()
	return errors.Join(link.RemoveNS(d.dir.Sandbox(id)), ns.Mount(d.dir.Sandbox(id)))
}

// checkSandbox compares one container's endpoints. It returns false for one that must be mended from the inside, too, because an end is gone.
func (d *Driver) checkSandbox(a *link.Audit, s Sandbox, links map[*link.Conn]map[string]link.Link) (ok bool, err error) {
	if ns, err := link.OpenNS(d.dir.Sandbox(s.ID)); err != nil {
		a.Add("namespace", s.ID, "missing: "+err.Error())
		if a.Dry() {
			return false, nil
		}
		if err := d.remount(s.ID); err != nil {
			return true, err
		}
	} else {
		ns.Close()
	}
	specs, err := d.endpointSpecs(s)
	if err != nil {
		return true, err
	}
	ok = true
	if !d.bridges.HasMacvlans(s.ID) {
		a.Add("device", "macvlan", "missing")
		ok = false
	}
	for _, p := range specs {
		if p.Macvlan != nil {
			continue // has no outer end
		}
		if links[p.Outer] == nil {
			if links[p.Outer], err = p.Outer.AuditedLinks(); err != nil {
				return true, err
			}
		}
		l, there := links[p.Outer][p.OuterName]
		switch {
		case !there:
			a.Add("device", p.OuterName, "missing")
			ok = false
		case !l.Up:
			a.Add("device", p.OuterName, "differs: it is down")
			ok = false
		default:
			err = errors.Join(err, p.RepairOuter(l))
		}
	}
	if s.DNS && !d.resolver.server.Serves(s.ID) {
		a.Add("DNS", netns.Resolver, "missing: nothing answers")
		ok = false
	}
	return ok, err
}
