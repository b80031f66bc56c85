package standbys

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/feature/data/leases"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/backoff"
	"skein/runtime/errkind"
)

// lost is for how long the node of some copies may have written after a snapshot, as far as the managers have heard from it.
func (s *set) lost(list []*volumes.Copy, taken, now time.Time) time.Duration {
	if n := s.tx.Node(list[0].Node); n != nil && !feature.IsReady(n) {
		now = sinceOf(n)
	}
	return max(0, now.Sub(taken))
}

// leased reports whether the node of some copies keeps a lease for each.
func (s *set) leased(list []*volumes.Copy) bool {
	return !slices.ContainsFunc(list, func(cp *volumes.Copy) bool { return leases.InForce(s.tx, cp.Node, cp.Name) == 0 })
}

// asks returns why a person must decide on a failover, "" if nobody needs to.
func (s *set) asks(list []*volumes.Copy, now time.Time) string {
	last, of := s.newest(list)
	standby := s.tx.Node(last.Node)
	switch {
	case standby == nil:
		return "it has no standby copy"
	case s.held():
		return feature.HeldAdvice
	case slices.ContainsFunc(list, func(cp *volumes.Copy) bool { return cp.State == volume.Conflict }):
		return "it is not known which copy is the newest"
	case len(of) < len(list):
		return fmt.Sprintf("volume %s, which its services need too, has no standby copy yet", list[slices.IndexFunc(list, func(cp *volumes.Copy) bool { return !slices.Contains(of, cp) })].Name)
	case !s.isCurrent(list):
		return "the standby copy is of data that was replaced since"
	case s.boundBind() != "":
		return bindAdvice(s.boundBind())
	case s.unfit(standby, list[0].Node) != "":
		return fmt.Sprintf("node %s, which has the standby copy, %s", standby.Hostname, s.unfit(standby, list[0].Node))
	case s.tx.Node(list[0].Node).GetAvailability() == "drain":
		return fmt.Sprintf("node %s is drained, so it is expected back with all writes", list[0].Hostname)
	case !s.leased(list):
		return fmt.Sprintf("node %s has no lease for it, and may still be writing: switch that machine off first", list[0].Hostname)
	case s.policy != nil && s.lost(list, last.Time, now) > s.policy.MaxLoss:
		return fmt.Sprintf("the standby copy is from %s, so %v of writes would be lost, and max-loss is %v", stamp(last.Time), s.lost(list, last.Time, now).Round(time.Second), s.policy.MaxLoss)
	}
	return ""
}

// failOverInTime fails over when a node that is down has not renewed its leases for their duration, unless it is back before.
func (s *Server) failOverInTime(ctx context.Context, list []*volumes.Copy) error {
	node, name := list[0].Node, list[0].Name
	waiting, cancel := context.WithDeadline(ctx, s.leases.Unrenewed(node, namesOf(list)))
	defer cancel()
	if feature.Await(waiting, s.env.Store, func(tx store.ReadTx) bool { return feature.IsReady(tx.Node(node)) }, store.KindNode) == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	if again := time.Until(s.leases.Unrenewed(node, namesOf(list))); again > 0 { // it has asked meanwhile
		return backoff.Sleep(ctx, min(again, time.Second))
	}
	_, err := s.failOver(ctx, name, func(set *set, list []*volumes.Copy) error {
		if list[0].Node != node || feature.IsReady(set.tx.Node(node)) || set.policy == nil || set.policy.Failover == 0 {
			return errkind.Precondition("its node is back, or its settings have changed")
		}
		if why := set.asks(list, time.Now()); why != "" {
			return errkind.Precondition("%s", why)
		}
		return nil
	})
	return s.noting(ctx, name, err)
}

// failOverNow moves the volumes, and loses nothing, if their node still has them.
func (s *Server) failOverNow(ctx context.Context, _ feature.Request, r volume.Request) (out volume.Handover, err error) {
	err = s.do(ctx, r.Name, func(ctx context.Context) error {
		var standby string
		err := s.look(r.Name, func(set *set, list []*volumes.Copy) error {
			last, _ := set.newest(list)
			if last.Node == "" {
				return errkind.NotFound(`it has no standby copy: see "skein volume inspect --cluster %s"`, r.Name)
			}
			if set.inOrder(list) && !r.Force {
				standby = last.Node
			}
			return nil
		})
		switch {
		case err != nil:
		case standby != "":
			out, err = s.move(ctx, r.Name, standby)
		default:
			out, err = s.failOver(ctx, r.Name, func(set *set, list []*volumes.Copy) error {
				if why := set.asks(list, time.Now()); why != "" && !r.Force {
					return errkind.Precondition("%s. To fail over all the same, add --force", why)
				}
				return nil
			})
		}
		return err
	})
	if err != nil {
		return out, errkind.Reword(err, "fail over volume %.200s: %v", r.Name, err)
	}
	return out, nil
}

// do runs what a person has asked for, in the turn of a volume's set.
func (s *Server) do(ctx context.Context, name string, run func(context.Context) error) error {
	if name == "" || name[0] == '/' || name[0] == ' ' {
		return errkind.Invalid("name a volume: binds are not copied")
	}
	job, level := feature.Job{Run: run}, uint32(0)
	err := s.env.Store.View(func(tx store.ReadTx) {
		job.Names, level = readTies(tx).setOf(tx, name).names, tx.Cluster().GetFeatureLevel()
	})
	if err == nil && level < api.LevelGates {
		err = api.LevelTooLow("this needs feature level %d, the cluster has %d", api.LevelGates, level)
	}
	if err != nil {
		return err
	}
	return s.jobs.Do(ctx, job)
}

// look calls f with the set of a volume that exists, and the copies that its tasks start on.
func (s *Server) look(name string, f func(*set, []*volumes.Copy) error) (err error) {
	undecodable := s.env.Store.View(func(tx store.ReadTx) {
		set := readTies(tx).setOf(tx, name)
		var list []*volumes.Copy
		switch list, err = set.primary(); {
		case err != nil:
		case !slices.Contains(namesOf(list), name):
			err = errkind.NotFound(`no node of the cluster has it: see "skein volume ls --cluster"`)
		case set.handsOver():
			err = errkind.Conflict("it is being handed over to node %s", list[0].Hostname)
		default:
			err = f(set, list)
		}
	})
	return cmp.Or(undecodable, err)
}

// failOver makes the standby copies the volumes, when the leases of their writer have ended. allowed is asked before and after that wait.
func (s *Server) failOver(ctx context.Context, name string, allowed func(*set, []*volumes.Copy) error) (out volume.Handover, _ error) {
	var all, list []*volumes.Copy
	var last snapshot
	var leased bool
	err := s.look(name, func(set *set, primary []*volumes.Copy) error {
		all = primary
		last, list = set.newest(all)
		if leased = set.leased(list); list == nil {
			return errkind.NotFound("it has no standby copy")
		}
		return allowed(set, all)
	})
	if err != nil {
		return out, err
	}
	sealed, err := s.seal(ctx, last.Node, list)
	if err != nil {
		return out, err
	}
	var ended []*api.Change
	if leased {
		if ended, err = s.leases.End(ctx, list[0].Node, namesOf(list)); err != nil {
			return out, err
		}
	}
	taken := time.Unix(0, min(sealed.Time, time.Now().UnixNano())).UTC()
	err = s.update(ctx, name, func(set *set, tx store.WriteTx) error {
		now, err := set.same(all)
		if err == nil {
			err = allowed(set, now)
		}
		if err != nil {
			return err
		}
		tx.Add(ended...)
		lost := set.lost(now, taken, time.Now())
		for _, cp := range list {
			set.records[cp.Name].Failover = &failover{From: cp.Node, At: time.Now().UTC(), Time: taken}
		}
		out, err = set.handOver(list, last.Node, sealed)
		out.Time, out.Lost, out.Kept = taken, lost, "it may have writes that the standby copy lacks"
		return err
	})
	if err != nil {
		return out, err
	}
	s.env.Log.Warn("volumes have failed over", "volumes", out.Volumes, "from", out.From, "to", out.To, "snapshot", out.Time, "lost", out.Lost, "author", api.AuthorFrom(ctx).String())
	return out, s.promote(ctx, name)
}

// seal returns the snapshot that a node has of some copies. No round changes it afterwards.
func (s *Server) seal(ctx context.Context, node string, list []*volumes.Copy) (sealed *volumepb.Round, _ error) {
	err := s.Nodes.Call(ctx, node, func(ctx context.Context, c volumepb.NodeStandbysClient) (err error) {
		if sealed, err = c.Seal(ctx, &volumepb.Names{Names: namesOf(list)}); err == nil && len(sealed.Volumes) != len(list) {
			err = errkind.Invalid("it names %d volumes for %d", len(sealed.Volumes), len(list))
		}
		return err
	})
	return sealed, err
}
