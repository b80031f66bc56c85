package overlay

import (
	"errors"
	"net/netip"
	"path/filepath"
	"slices"

	"skein/overlay/ident"
	"skein/overlay/link"
	"skein/overlay/nft"
	"skein/runtime/immutable"
)

// router is one network's namespace on this node: containers hang on it by veths, other nodes by a VXLAN device, and every packet between
// them is routed, so that conntrack sees both directions of VIP translations.
type router struct {
	file string
	ns   *link.NS
	conn *link.Conn
	nft  *nft.Syncer
	vx   int
	mtu  int

	drift *namespaceWatch // nil until it is watched

	// vips are the tables by family, 0 IPv4 and 1 IPv6; nil: not looked at yet.
	vips [2]*vipTable

	// What was last written; nil when unknown.
	applied  *Network
	routes   *networkRoutes
	balancer *vipBalancer

	// flowsFollow are the endpoints for which flows were ended last. A failed apply does not forget them.
	flowsFollow immutable.Map[string, *Endpoint]
}

type vipTable struct {
	*nft.Table
	gateway netip.Addr
}

func openRouter(file string, create bool) (*router, error) {
	r := &router{file: file}
	var err error
	if create {
		r.ns, err = link.CreateNS(file)
	} else {
		r.ns, err = link.OpenNS(file)
	}
	if err == nil {
		r.conn, err = link.Dial(r.ns)
	}
	if err == nil {
		r.nft, err = nft.NewSyncer(r.ns)
	}
	if err != nil {
		r.close()
		return nil, err
	}
	return r, nil
}

func (r *router) close() {
	if r.drift != nil {
		r.drift.Close()
	}
	if r.nft != nil {
		r.nft.Close()
	}
	if r.conn != nil {
		r.conn.Close()
	}
	if r.ns != nil {
		r.ns.Close()
	}
}

// forget makes the next apply read the kernel.
func (r *router) forget() { r.applied, r.routes, r.balancer = nil, nil, nil }

func (r *router) watch(a *link.Audit) {
	r.conn.Watch(a)
	r.ns.Watch(a)
	r.nft.Watch(a)
}

func (n *networks) watch(a *link.Audit) {
	for _, r := range n.routers {
		r.watch(a)
	}
}

// close releases the routers' descriptors. The routers keep working.
func (n *networks) close() {
	for _, r := range n.routers {
		r.close()
	}
	clear(n.routers)
}

// removeRouters deletes the namespaces of networks that the config has no more, unless a container still hangs on one.
func (n *networks) removeRouters(full bool) {
	want := map[string]bool{}
	for i := range n.cfg.Networks {
		want[filepath.Base(n.dir.Router(n.cfg.Networks[i].ID))] = true
	}
	for id, r := range n.routers {
		if want[filepath.Base(r.file)] {
			continue
		}
		// A router that has to stay misses all changes of nodes from now on, and its network may return.
		r.forget()
		if n.removeRouter(r, false) {
			delete(n.routers, id)
		}
	}
	if !full {
		return
	}
	_, files, err := n.dir.List()
	if err != nil {
		n.log.Error("look for left-over router namespaces", "err", err)
		return
	}
	for _, f := range files {
		if want[f] || n.routerOfFile(f) != nil {
			continue
		}
		path := n.dir.File(f)
		r, err := openRouter(path, false)
		if err != nil { // a file without a namespace
			err = link.RemoveNS(path)
		} else {
			n.removeRouter(r, false)
			r.close()
		}
		if err != nil {
			n.log.Error("remove left-over router namespace", "file", path, "err", err)
		}
	}
}

// removeAll deletes all routers with their endpoints, including those of an earlier daemon.
func (n *networks) removeAll() error {
	for id, r := range n.routers {
		if n.removeRouter(r, true) {
			delete(n.routers, id)
		}
	}
	_, routers, err := n.dir.List()
	for _, f := range routers {
		path := n.dir.File(f)
		if r, e := openRouter(path, false); e != nil {
			err = errors.Join(err, link.RemoveNS(path))
		} else {
			n.removeRouter(r, true)
		}
	}
	return err
}

func (n *networks) routerOfFile(name string) *router {
	for _, r := range n.routers {
		if filepath.Base(r.file) == name {
			return r
		}
	}
	return nil
}

// removeRouter deletes the VXLAN device at once, because the kernel tears the namespace down later and the VNI must be free now.
func (n *networks) removeRouter(r *router, force bool) bool {
	links, err := r.conn.Links()
	if err == nil && !force {
		for name := range links {
			if len(name) > len(ident.OverlayPrefix) && name[:len(ident.OverlayPrefix)] == ident.OverlayPrefix {
				return false
			}
		}
	}
	for name, l := range links {
		if l.Kind == "vxlan" || l.Kind == "tun" || l.Kind == "veth" {
			err = errors.Join(err, r.conn.DelLink(name))
		}
	}
	err = errors.Join(err, link.RemoveNS(r.file))
	if err != nil {
		n.log.Error("remove router namespace", "file", r.file, "err", err)
		return false
	}
	r.close()
	return true
}

// leftRouters are files of router namespaces that no network has.
func (n *networks) leftRouters() ([]string, error) {
	_, files, err := n.dir.List()
	for i := range n.cfg.Networks {
		name := filepath.Base(n.dir.Router(n.cfg.Networks[i].ID))
		files = slices.DeleteFunc(files, func(f string) bool { return f == name })
	}
	return slices.DeleteFunc(files, func(f string) bool { return n.routerOfFile(f) != nil }), err
}

// check compares one network with the kernel.
func (n *networks) check(a *link.Audit, id string, withEntries bool) error {
	nw := n.cfg.network(id)
	if nw == nil {
		return nil // it went meanwhile
	}
	r := n.routers[id]
	if !n.keepRouter(a, r, n.dir.Router(id)) {
		return nil
	}
	if !withEntries && r != nil && r.applied != nil {
		if err := n.setUpRouter(r, nw); err == nil && a.Count() == 0 {
			return nil
		}
	}
	err := n.apply(nw, kernelUnknown)
	if a.Dry() {
		r.forget()
	}
	return err
}

// keepRouter sees to it that the file of a router's namespace leads to it: somebody may have unmounted it, and the next daemon would find
// none. The namespace lives on while this one has it open. It returns false when there is nothing to compare.
func (n *networks) keepRouter(a *link.Audit, r *router, file string) bool {
	if r == nil {
		a.Add("namespace", filepath.Base(file), "missing")
		return !a.Dry()
	}
	cur, err := link.OpenNS(file)
	if err == nil {
		same := cur.Same(r.ns)
		cur.Close()
		if same {
			return true
		}
	}
	a.Add("namespace", filepath.Base(file), "missing: its file leads elsewhere")
	if a.Dry() {
		return false
	}
	if err := errors.Join(link.RemoveNS(file), r.ns.Mount(file)); err != nil {
		n.log.Warn("cannot remount a router's network namespace; recreating it", "file", file, "err", err)
	}
	return true
}
