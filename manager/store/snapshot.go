package store

import (
	"crypto/sha256"
	"io"

	"skein/manager/api"
	"skein/manager/api/snapshot"
	"skein/manager/store/tasktable"
)

// Snapshot takes a copy-on-write view and returns the function that writes it. The store goes on meanwhile.
func (s *Store) Snapshot() func(io.Writer) error {
	s.mu.Lock() // not the read lock: a clone marks the tree's nodes as shared
	defer s.mu.Unlock()
	st := stateOf(s)
	c := &frozen{
		header: &api.SnapshotHeader{Format: api.FormatV1, Level: st.level(), Index: st.version, TimeUnixNano: st.time, NextVni: st.alloc.NextVNI()},
		nodes:  cloneTable(st.nodes.table), services: cloneTable(st.services.table), networks: cloneTable(st.networks), tasks: st.tasks.Snapshot(),
		deps: cloneTable(st.deps), past: cloneTable(st.past), extra: cloneTable(st.extra), homes: cloneTable(st.homes), attachments: cloneTable(st.attachments),
		imageNames: cloneTable(st.imageNames),
		registries: cloneTable(st.registries),
		documents:  cloneTable(st.documents),
		cluster:    st.cluster, quarantine: st.alloc.Quarantine(),
	}
	return c.write
}

// Hash is the SHA-256 of the snapshot: equal on all managers at the same version.
func (s *Store) Hash() [sha256.Size]byte {
	h := sha256.New()
	if err := s.Snapshot()(h); err != nil {
		panic(err) // records that were decoded encode, and a hash takes every byte
	}
	return [sha256.Size]byte(h.Sum(nil))
}

type frozen struct {
	header      *api.SnapshotHeader
	cluster     *Cluster
	nodes       table[string, *Node]
	services    table[string, *Service]
	networks    table[string, *Network]
	tasks       tasktable.Snapshot
	deps        table[string, *Dependency]
	past        table[revKey, *api.PastRevision]
	extra       table[string, *api.TaskExtra]
	homes       table[homeKey, string]
	attachments table[string, *api.AttachmentRecord]
	imageNames  table[string, *api.ImageNameRecord]
	registries  table[string, *api.RegistryRecord]
	documents   table[string, *api.Document]
	quarantine  []*api.Quarantine
}

func (f *frozen) write(w io.Writer) error {
	cw := snapshot.NewWriter(w)
	cw.Put(&api.SnapshotChunk{Kind: &api.SnapshotChunk_Header{Header: f.header}})
	if f.cluster != nil {
		cw.Put(&api.SnapshotChunk{Kind: &api.SnapshotChunk_Cluster{Cluster: f.cluster}})
	}
	each(f.nodes, func(n *Node) { cw.Put(&api.SnapshotChunk{Kind: &api.SnapshotChunk_Node{Node: n}}) })
	each(f.networks, func(n *Network) { cw.Put(&api.SnapshotChunk{Kind: &api.SnapshotChunk_Network{Network: n}}) })
	each(f.deps, func(d *Dependency) { cw.Put(&api.SnapshotChunk{Kind: &api.SnapshotChunk_Dependency{Dependency: d}}) })
	each(f.services, func(v *Service) {
		cw.Put(&api.SnapshotChunk{Kind: &api.SnapshotChunk_Service{Service: v.ServiceRecord}})
		f.past.from(revKey{service: v.Id}, func(k revKey, r *api.PastRevision) bool {
			if k.service != v.Id {
				return false
			}
			cw.Put(&api.SnapshotChunk{Kind: &api.SnapshotChunk_Revision{Revision: r}})
			return true
		})
	})
	f.tasks.WriteColumns(cw.Put)
	each(f.extra, func(x *api.TaskExtra) { cw.Put(&api.SnapshotChunk{Kind: &api.SnapshotChunk_TaskExtra{TaskExtra: x}}) })
	f.homes.from(homeKey{}, func(k homeKey, node string) bool {
		cw.Put(&api.SnapshotChunk{Kind: &api.SnapshotChunk_VolumeHome{VolumeHome: &api.VolumeHome{ServiceId: k.service, Slot: k.slot, Volume: k.volume, NodeId: node}}})
		return true
	})
	each(f.attachments, func(a *api.AttachmentRecord) {
		cw.Put(&api.SnapshotChunk{Kind: &api.SnapshotChunk_Attachment{Attachment: a}})
	})
	each(f.imageNames, func(n *api.ImageNameRecord) {
		cw.Put(&api.SnapshotChunk{Kind: &api.SnapshotChunk_ImageName{ImageName: n}})
	})
	each(f.registries, func(r *api.RegistryRecord) {
		cw.Put(&api.SnapshotChunk{Kind: &api.SnapshotChunk_Registry{Registry: r}})
	})
	each(f.documents, func(d *api.Document) { cw.Put(&api.SnapshotChunk{Kind: &api.SnapshotChunk_Document{Document: d}}) })
	for _, q := range f.quarantine {
		cw.Put(&api.SnapshotChunk{Kind: &api.SnapshotChunk_Quarantine{Quarantine: q}})
	}
	return cw.Close()
}

func each[V any](t table[string, V], f func(V)) {
	t.from("", func(_ string, v V) bool {
		f(v)
		return true
	})
}

// Restore replaces everything with a snapshot. On an error the store is as it was.
func (s *Store) Restore(r io.Reader) error {
	st, err := readSnapshot(r, s.highest)
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.state = st
	s.mu.Unlock()
	s.publishAll()
	return nil
}

func readSnapshot(r io.Reader, highest uint32) (*state, error) {
	l := &loader{s: newState(), highest: highest}
	l.tasks = tasktable.NewLoader(l.s.tasks, l.s.restoreGrant)
	if err := snapshot.Read(r, l.load); err != nil {
		return nil, err
	}
	l.s.commit()
	l.s.dirty = nil
	return l.s, nil
}

// loader builds a state from chunks.
type loader struct {
	s       *state
	highest uint32 // feature level
	tasks   *tasktable.Loader
}

func (l *loader) load(n uint64, m *api.SnapshotChunk) error {
	s := l.s
	switch k := m.Kind.(type) {
	case *api.SnapshotChunk_Header:
		h := k.Header
		if h.Format != api.FormatV1 || h.Level > l.highest {
			return &LevelError{What: "raft snapshot", Format: h.Format, Level: h.Level, Known: l.highest}
		}
		s.version, s.time = h.Index, h.TimeUnixNano
		s.alloc.SetNextVNI(h.NextVni)
		s.alloc.SetTime(h.TimeUnixNano)
	case *api.SnapshotChunk_Cluster:
		// The header does not tell: earlier releases wrote level 1 into that of an empty store.
		if level := k.Cluster.FeatureLevel; level < levelFirstRelease {
			return &LevelError{What: "raft snapshot", Format: api.FormatV1, Level: level, Known: l.highest}
		}
		s.cluster = k.Cluster
		return s.alloc.SetPools(k.Cluster)
	case *api.SnapshotChunk_Node:
		s.nodes.put(k.Node.Id, k.Node)
		return s.alloc.RestoreNode(k.Node)
	case *api.SnapshotChunk_Network:
		s.networks.put(k.Network.Id, k.Network)
		s.networkNames[k.Network.Name] = k.Network.Id
		return s.alloc.RestoreNetwork(k.Network)
	case *api.SnapshotChunk_Dependency:
		s.storeDependency(k.Dependency)
	case *api.SnapshotChunk_Service:
		v, err := newService(k.Service, nil)
		if err != nil {
			return err
		}
		s.putService(v)
		return s.alloc.RestoreService(v.Id, v.Name, v.Vips, v.Ports)
	case *api.SnapshotChunk_Revision:
		if s.services.get(k.Revision.ServiceId) == nil {
			return snapshot.Damaged("chunk %d: a revision of service %s, which does not exist", n, k.Revision.ServiceId)
		}
		s.putPast(k.Revision)
	case *api.SnapshotChunk_TaskNames:
		return l.tasks.Names(k.TaskNames)
	case *api.SnapshotChunk_TaskColumns:
		return l.tasks.Columns(k.TaskColumns)
	case *api.SnapshotChunk_TaskExtra:
		return s.loadExtra(k.TaskExtra)
	case *api.SnapshotChunk_Attachment:
		return s.loadAttachment(k.Attachment)
	case *api.SnapshotChunk_ImageName:
		s.imageNames.put(k.ImageName.Name, k.ImageName)
	case *api.SnapshotChunk_Registry:
		s.registries.put(k.Registry.Host, k.Registry)
	case *api.SnapshotChunk_Document:
		s.documents.put(k.Document.Id, k.Document)
	case *api.SnapshotChunk_VolumeHome:
		h := k.VolumeHome
		s.homes.put(homeKey{h.ServiceId, h.Slot, h.Volume}, h.NodeId)
	case *api.SnapshotChunk_Quarantine:
		return s.alloc.RestoreQuarantine(k.Quarantine)
	default:
		return snapshot.Damaged("chunk %d is of an unknown kind", n)
	}
	return nil
}

// restoreGrant marks the addresses and ports of a task from a snapshot as taken.
func (s *state) restoreGrant(t TaskRef) error {
	s.j.Commit()
	if !t.Live() {
		return nil
	}
	t.Grant(&s.grant)
	id := ""
	if len(s.grant.HostPorts) > 0 {
		id = t.ID()
	}
	return s.alloc.RestoreTask(id, t.NodeID(), &s.grant)
}
