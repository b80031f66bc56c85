package manager

import (
	"maps"

	"skein/manager/alerts"
	"skein/manager/api"
	"skein/manager/autoscale"
	"skein/manager/canary"
	"skein/manager/certificates"
	"skein/manager/changes"
	"skein/manager/control"
	"skein/manager/cron"
	"skein/manager/decision"
	"skein/manager/deploy"
	"skein/manager/feature"
	"skein/manager/logsearch"
	"skein/manager/metrics"
	"skein/manager/recall"
	"skein/manager/routes"
	"skein/manager/secrets"
	"skein/manager/volumes/volumeserver"
	"skein/manager/webhook"
)

// ACME is what a node allows for the certificates of routes. The daemon names it here, since it imports no feature.
type ACME = certificates.Config

// addFeatures puts the parts above services together.
func addFeatures(m *Manager, controlConfig control.Config) {
	env := feature.Env{Store: m.store, Control: m.Control(), Linearize: group{m}.Linearize, DialNode: m.cfg.DialNode, Log: m.cfg.Logger}
	proxies := routes.New(env)
	history := metrics.NewHistory(env, proxies.Traffic)
	m.recall = recall.New(recall.Config{Env: env, RPCAddr: m.cfg.RPCAddr, DialManager: m.cfg.DialManager, Prove: m.prover.prove, Later: m.later})
	m.features = []feature.Feature{
		proxies.Feature(),
		history.Feature(),
		alerts.New(env, alerts.Sources{Quorum: group{m}.quorum, Disk: history.Disk, Recovery: m.recall.Status, Clones: m.clones.List}),
		m.recall.Feature(),
		certificates.New(env, m.cfg.ACME, proxies),
		changes.New(env),
		volumeserver.New(env).Feature(),
		logsearch.New(env),
		cron.New(env),
		autoscale.New(env, proxies),
		decision.New(env),
		deploy.New(env, controlConfig),
		webhook.New(env),
		secrets.New(env),
		canary.New(env, proxies.Traffic),
	}
	m.srv.local[&api.Features_ServiceDesc] = feature.NewServer(env, m.features...)
	for _, f := range m.features {
		maps.Copy(m.srv.local, f.Services)
	}
}
