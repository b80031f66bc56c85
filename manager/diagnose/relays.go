package diagnose

import (
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
	"skein/manager/api/relayed"
	"skein/runtime/backoff"
)

// relayGrace is the time in which a node returns to the direct path after a restart or a join.
const relayGrace = 5 * time.Second

// checkRelays measures the paths itself, because the leader's condition may be minutes behind.
func (c *cluster) checkRelays(rows []endpoint.NetStatusRow) []Finding {
	isEncrypted := slices.ContainsFunc(rows, func(r endpoint.NetStatusRow) bool { return r.Encryption == "on" })
	if !isEncrypted || len(relayed.Sources(rows)) < 2 {
		return nil
	}

	measure := func() []relayed.Pair {
		return relayed.Unexpected(rows, list[endpoint.NetPath](c, relayed.PathsURL(rows)))
	}
	pairs := measure()
	if len(pairs) == 0 || backoff.Sleep(c.ctx, relayGrace) != nil {
		return nil
	}
	pairs = relayed.Lasting(pairs, measure())
	if len(pairs) == 0 {
		return nil
	}

	fix := Fix{}.WithNote(`Open UDP port %d between these nodes, in each machine's firewall and the provider's. Then check with "skein net paths".`, api.CryptPort)
	return about("cluster", problem(string(health.Relayed), fix, "%s", relayed.Describe(pairs)))
}
