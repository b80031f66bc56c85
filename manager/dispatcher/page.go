package dispatcher

import (
	"encoding/json"
	"time"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/manager/store/routestate"
)

// setPage brings the route of the managers' web page up to date.
func (s *spread) setPage(tx store.ReadTx) {
	records := map[string]*api.ServiceEndpoint{}
	if host := routestate.Page(tx).Host; host != "" {
		r := route.Route{Host: host, Path: "/", HTTPS: route.HTTPSAlways, Timeout: time.Minute}
		record := route.Service{Routes: []route.Route{r}, ClusterProxies: s.shared.proxies}
		text, _ := json.Marshal(record) // plain data
		records[api.MeshTable] = &api.ServiceEndpoint{ServiceId: route.PageID, Name: route.PageID, RoutesJson: text}
	}
	s.setRecords(route.PageID, records)
}
