package manager

import (
	"cmp"
	"context"
	"maps"
	"sync"

	"skein/manager/api"
	"skein/manager/api/metric"
	"skein/manager/auth/page"
	"skein/manager/consensus/recall"
	"skein/manager/control"
	"skein/manager/feature"
	"skein/manager/feature/alerts"
	"skein/manager/feature/answers"
	"skein/manager/feature/apps"
	"skein/manager/feature/autoscale"
	"skein/manager/feature/canary"
	"skein/manager/feature/certificates"
	"skein/manager/feature/cron"
	"skein/manager/feature/data/addedfiles"
	"skein/manager/feature/data/backups"
	"skein/manager/feature/data/csi"
	"skein/manager/feature/data/leases"
	"skein/manager/feature/data/standbys"
	"skein/manager/feature/data/volumeserver"
	"skein/manager/feature/decisions"
	"skein/manager/feature/deploy"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/logsearch"
	"skein/manager/feature/metrics"
	"skein/manager/feature/outbound"
	"skein/manager/feature/previews"
	"skein/manager/feature/relays"
	"skein/manager/feature/removals"
	"skein/manager/feature/requests"
	"skein/manager/feature/routes"
	"skein/manager/feature/secrets"
	"skein/manager/feature/stops"
	"skein/manager/feature/updates"
	"skein/manager/feature/usage"
	"skein/manager/feature/webhook"
	"skein/manager/headroom"
	"skein/manager/store"
	"skein/manager/volumes"
)

// ACME is what a node allows for the certificates of routes. The daemon names it here, since it imports no feature.
type ACME = certificates.Config

// stackVersions tells the clean-up of images, which is no feature, what deploys and rollbacks need.
var stackVersions = deploy.VersionsToKeep

// askForAddedFiles implements control.Config.AskForAddedFiles.
func (m *Manager) askForAddedFiles(ctx context.Context, questions []volumes.FilesQuestion) volumes.AddedFiles {
	return addedfiles.Ask(ctx, feature.Env{Store: m.store, DialNode: m.cfg.DialNode}, questions)
}

// addFeatures puts the parts above services together.
func addFeatures(m *Manager, controlConfig control.Config) {
	env := feature.Env{Store: m.store, Control: m.Control(), Linearize: group{m}.Linearize, DialNode: m.cfg.DialNode, Headroom: m.headroom, Log: m.cfg.Logger.With("component", "manager")}
	env.OpenPacked = m.cfg.OpenPacked
	proxies := routes.New(env)
	history := metrics.NewHistory(env, proxies.Traffic)
	autoscaler := autoscale.New(env, proxies)
	relayWatcher := relays.New(env)
	siteAnswers := answers.Source{Traffic: proxies.Traffic, Comparing: proxies.Comparing, Probe: answers.ProbeHTTP, NodeID: m.cfg.NodeID}
	if m.cfg.OwnProxy != nil {
		siteAnswers.Inside = m.cfg.OwnProxy.Test
	}
	judge := &apps.Judge{
		Store:         m.store,
		Counted:       proxies.Totals,
		Open:          proxies.Open,
		Test:          siteAnswers.FrontPages(m.store),
		LastKill:      history.LastKill,
		FailedLookups: history.FailedLookups,
		MetricError:   autoscaler.MetricError,
		Log:           logsearch.Tail(env),
		Disk:          history.Disk,
		ClosedPorts:   m.front.ClosedPorts,
		View: func() apps.LeaderView {
			relayed, isClear := relayWatcher.Found()
			return apps.LeaderView{Quorum: group{m}.quorum(), Recovery: m.recall.Status(), Clones: m.clones.List(), Relayed: relayed, RelaysUnsettled: !isClear}
		},
	}
	m.collectHealth, m.followHistory = judge.Collect, history.Follow
	m.collectNodes = history.CollectNodes
	m.recall = recall.New(recall.Config{Env: env, RPCAddr: m.cfg.RPCAddr, DialManager: m.cfg.DialManager, Prove: m.prover.prove, Later: m.later})
	volumes := volumeserver.New(env)
	saved := backups.New(backups.Config{
		Env: env, NodeID: m.cfg.NodeID, ResticDir: m.cfg.ResticDir, Adopt: volumes.Adopt,
		HooksRunSince: deploy.HooksRunSince, StackVersions: stackVersions,
	})
	m.ReadBackup = saved.Read
	writers := leases.New(env)
	writers.NodeID = m.cfg.NodeID
	copies := standbys.New(env, writers, ledger.StandbysInTransit)
	judge.Forecaster.BootWaits = copies.ForecastBootWaits
	saved.CheckMove = copies.CheckMove
	volumes.Seeds = deploy.SeedResolver(env)
	volumes.External = ledger.ExternalVolumes
	volumes.OfOtherStacks = deploy.VolumesOfOtherStacks
	volumes.BeforeRemove = copies.BeforeRemove
	volumes.Describe = append(volumes.Describe, standbys.Describe, csi.Describe)
	updateJudge := updates.New(m.store, siteAnswers)
	m.srv.control.SetJudge(updateJudge)
	m.features = []feature.Feature{
		proxies.Feature(),
		history.Feature(),
		relayWatcher.Feature(),
		judge.Feature(),
		alerts.New(env, judge),
		m.recall.Feature(),
		certificates.New(env, m.cfg.ACME, proxies),
		feature.Changes(env),
		volumes.Feature(),
		saved.Feature(),
		writers.Feature(),
		copies.Feature(),
		csi.New(env, writers).Feature(),
		logsearch.New(env),
		requests.New(env),
		cron.New(env),
		autoscaler.Feature,
		decisions.New(env),
		deploy.New(env, controlConfig, siteAnswers, m.srv.images.IsAvailable),
		stops.New(env, saved.IsRestoring),
		removals.New(env, m.srv.images.OnlyOn),
		previews.Previews{Env: env, Traffic: proxies.Traffic, Held: proxies.Held, Restore: saved.RestoreFor, RemoveVolume: volumes.Remove}.Feature(),
		webhook.New(env),
		page.New(env, outbound.ProxyClient(m.store, outbound.Options{ReadInternal: true})),
		updateJudge.Feature(),
		secrets.New(env, updateJudge),
		canary.New(env, proxies.Traffic),
	}
	m.srv.local[&api.Features_ServiceDesc] = feature.NewServer(env, m.features...)
	for _, f := range m.features {
		maps.Copy(m.srv.local, f.Services)
	}
}

// surveyHeadroom is the headroom.Survey of this manager. Calls may overlap, so each has its own connections.
func (m *Manager) surveyHeadroom(ctx context.Context, tasksByNode map[string][]string) map[string]headroom.Reading {
	sampler := usage.NewSampler(m.store, m.cfg.DialNode)
	defer sampler.Close()
	return usage.Readings(sampler.Survey(ctx, tasksByNode))
}

// publish tells the events of features on this manager, and copies the history of the leader, until ctx is done.
func (m *Manager) publish(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { decisions.Publish(ctx, m.store, m.cfg.Events) })
	wg.Go(func() { m.followHistory(ctx, api.NewFeaturesClient(m.Local())) })
	alerts.Publish(ctx, m.store, m.cfg.Events)
	wg.Wait()
}

// Collect adds the metrics of a manager. Only the leader reports the cluster's objects, so that sums count them once.
func Collect(m *Manager, set *metric.Set) {
	if node, err := m.node(); err == nil {
		node.Collect(set)
	}
	if m.IsLeader() {
		err := metrics.Collect(set, m.store, group{m}.quorum())
		err = cmp.Or(err, m.collectNodes(set))
		m.collectHealth(set)
		// Each has its own view, so that a document which does not decode costs only the metrics of its feature.
		for _, collect := range []func(*metric.Set, store.ReadTx){alerts.Collect, backups.Collect, standbys.Collect} {
			err = cmp.Or(err, m.store.View(func(tx store.ReadTx) { collect(set, tx) }))
		}
		if err != nil {
			m.log.Warn("some metrics are left out", "err", err)
		}
	}
}

// quorum is meaningful on the leader.
func (g group) quorum() (q metrics.Quorum) {
	for _, p := range g.m.Managers() {
		q.Voters++
		if _, _, reachable := g.ManagerStatus(p.NodeId); reachable {
			q.Reachable++
		}
	}
	return q
}
