package machine

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/remote"
	"skein/cmd/cli/volumes"
	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/endpoint"
	"skein/manager/api/project"
	"skein/manager/api/volume"
)

// httpDaemon is a real daemon.
type httpDaemon struct {
	// api has Docker's routes, and ask has Skein's own.
	api client.APIClient
	ask func(ctx context.Context, method, path string, body, into any) error
	// shell runs the command line beside the daemon.
	shell sshShell
}

func daemonAt(login remote.Machine) httpDaemon {
	api, err := client.New(client.WithHost("http://skein"), client.WithDialContext(login.Dial), client.WithUserAgent(daemon.UserAgent()))
	if err != nil {
		panic(err) // options that cannot fail
	}
	ask := func(ctx context.Context, method, path string, body, into any) error {
		var content bytes.Buffer
		if body != nil {
			if err := json.NewEncoder(&content).Encode(body); err != nil {
				return err
			}
		}
		req, err := http.NewRequestWithContext(ctx, method, "http://skein"+path, &content)
		if err != nil {
			return err
		}
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("User-Agent", daemon.UserAgent())

		resp, err := transportFor(login, method).RoundTrip(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return endpoint.ReadFailure(resp)
		}
		// The connection is kept only if the answer is read to its end.
		answer, err := io.ReadAll(io.LimitReader(resp.Body, daemon.MaxAnswer))
		if err != nil {
			return err
		}
		return json.Unmarshal(answer, into)
	}
	return httpDaemon{api: api, ask: ask, shell: sshShell{login}}
}

func (d httpDaemon) get(ctx context.Context, path string, into any) error {
	return d.ask(ctx, http.MethodGet, path, nil, into)
}

// identify waits for an init or a join that an earlier run has left under way.
func (d httpDaemon) identify(ctx context.Context) (identity, error) {
	var info struct{ Swarm swarm.Info }
	err := d.get(ctx, "/info", &info)
	if err == nil && info.Swarm.LocalNodeState == swarm.LocalNodeStatePending {
		err = await(ctx, time.Minute, func(ctx context.Context) error {
			if err := d.get(ctx, "/info", &info); err != nil || info.Swarm.LocalNodeState != swarm.LocalNodeStatePending {
				return err
			}
			return errors.New(`it is still joining a cluster: see "skein info" there`)
		})
	}
	if err != nil {
		return identity{}, err
	}
	s := info.Swarm
	if s.LocalNodeState != swarm.LocalNodeStateInactive && s.LocalNodeState != swarm.LocalNodeStateActive {
		return identity{}, fmt.Errorf(`its swarm state is %s: see "skein info" there`, s.LocalNodeState)
	}
	found := identity{nodeID: s.NodeID, manages: s.ControlAvailable}
	found.address, _ = netip.ParseAddr(s.NodeAddr) // there is none outside a cluster
	if s.Cluster != nil {
		found.clusterID = s.Cluster.ID
	}
	// Without SSH, the command line's own connection has checked which copy of the cluster this is.
	if !found.manages || d.shell.Host == "" {
		return found, nil
	}
	told, err := daemon.Identify(ctx, d.shell.Machine)
	found.recovered = told.Cluster.Recovered
	return found, err
}

func (d httpDaemon) found(ctx context.Context, address netip.Addr, labels map[string]string) error {
	options := client.SwarmInitOptions{AdvertiseAddr: address.String()}
	options.Spec.Labels = labels
	_, err := d.api.SwarmInit(ctx, options)
	return err
}

func (d httpDaemon) join(ctx context.Context, address, manager netip.Addr, token string) error {
	_, err := d.api.SwarmJoin(ctx, client.SwarmJoinOptions{
		AdvertiseAddr: address.String(),
		RemoteAddrs:   []string{netip.AddrPortFrom(manager, clusterPort).String()},
		JoinToken:     token,
		Availability:  swarm.NodeAvailabilityPause,
	})
	return err
}

func (d httpDaemon) leave(ctx context.Context) error {
	_, err := d.api.SwarmLeave(ctx, client.SwarmLeaveOptions{})
	return err
}

func (d httpDaemon) inspect(ctx context.Context) (cluster swarm.Swarm, _ error) {
	err := d.get(ctx, "/swarm", &cluster)
	return cluster, err
}

func (d httpDaemon) clock(ctx context.Context) (time.Time, error) {
	var info struct{ SystemTime time.Time }
	err := d.get(ctx, "/info", &info)
	return info.SystemTime, err
}

func (d httpDaemon) updateCluster(ctx context.Context, cluster swarm.Swarm) error {
	_, err := d.api.SwarmUpdate(ctx, client.SwarmUpdateOptions{Version: cluster.Version, Spec: cluster.Spec})
	return err
}

func (d httpDaemon) nodes(ctx context.Context) (nodes []swarm.Node, _ error) {
	err := d.get(ctx, "/nodes", &nodes)
	return nodes, err
}

func (d httpDaemon) updateNode(ctx context.Context, n swarm.Node) error {
	_, err := d.api.NodeUpdate(ctx, n.ID, client.NodeUpdateOptions{Version: n.Version, Spec: n.Spec})
	return err
}

func (d httpDaemon) removeNode(ctx context.Context, nodeID string, force bool) error {
	_, err := d.api.NodeRemove(ctx, nodeID, client.NodeRemoveOptions{Force: force})
	return err
}

func (d httpDaemon) network(ctx context.Context) (rows []endpoint.NetStatusRow, _ error) {
	err := d.get(ctx, endpoint.GetNetStatus.Path, &rows)
	return slices.DeleteFunc(rows, func(row endpoint.NetStatusRow) bool { return row.Table != api.MeshTable }), err
}

func (d httpDaemon) paths(ctx context.Context, nodeIDs ...string) (paths []endpoint.NetPath, _ error) {
	err := d.get(ctx, endpoint.GetNetPaths.Path+"?"+url.Values{"node": nodeIDs}.Encode(), &paths)
	return paths, err
}

func (d httpDaemon) services(ctx context.Context) ([]swarm.Service, error) {
	list, err := d.api.ServiceList(ctx, client.ServiceListOptions{Status: true})
	return list.Items, err
}

func (d httpDaemon) runningTasks(ctx context.Context, nodeID string) (count int, _ error) {
	list, err := d.api.TaskList(ctx, client.TaskListOptions{Filters: client.Filters{}.Add("node", nodeID)})
	for _, task := range list.Items {
		if task.Status.State == swarm.TaskStateRunning {
			count++
		}
	}
	return count, err
}

func (d httpDaemon) drainObstacles(ctx context.Context, nodeID string) ([]string, error) {
	var drain project.Plan
	err := d.ask(ctx, http.MethodPost, (*endpoint.Row)(endpoint.PlanDrain).PathOf(nodeID), nil, &drain)
	return drain.Held, err
}

func (d httpDaemon) dependents(ctx context.Context, nodeID string) (dependents endpoint.Removal, _ error) {
	err := d.get(ctx, (*endpoint.Row)(endpoint.PlanRemoval).PathOf(nodeID), &dependents)
	return dependents, err
}

func (d httpDaemon) volumes(ctx context.Context, nodeID string) (all []volume.Volume, _ error) {
	err := d.get(ctx, volume.Path+"?node="+nodeID, &all)
	return all, err
}

func (d httpDaemon) volumeHistory(ctx context.Context, name string) (history volume.History, _ error) {
	err := d.get(ctx, endpoint.GetVolumeHistory.Path+"?name="+url.QueryEscape(name), &history)
	return history, err
}

func (d httpDaemon) backupTargets(ctx context.Context) (targets []backup.Target, _ error) {
	err := d.get(ctx, endpoint.ListBackupTargets.Path, &targets)
	return targets, err
}

func (d httpDaemon) moveObstacle(ctx context.Context, name, nodeID string) (string, error) {
	plan, err := volumes.Evacuation{Ask: d.ask, Node: nodeID}.Plan(ctx, name)
	return plan.Refusal, err
}

func (d httpDaemon) evacuate(ctx context.Context, nodeID string, force bool, destination func(volume.Volume) string, warn func(text string)) error {
	return volumes.Evacuation{Ask: d.ask, Node: nodeID, Force: force, Destination: destination, Warn: warn, Out: io.Discard, Err: io.Discard}.Run(ctx)
}

func (d httpDaemon) drain(ctx context.Context, nodeID string) error {
	return d.shell.do(ctx, "verb", "node", "update", "--availability", "drain", nodeID)
}

func (d httpDaemon) moveVolume(ctx context.Context, name, fromNodeID, toNodeID string) error {
	return d.shell.do(ctx, "verb", "volume", "mv", "--from", fromNodeID, "--", name, toNodeID)
}
