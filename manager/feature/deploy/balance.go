package deploy

import (
	"context"

	"skein/manager/api/endpoint"
	"skein/manager/feature"
	"skein/manager/placement"
	"skein/manager/store"
)

// balance answers what a rebalance would leave on each node. It changes nothing.
func (s *server) balance(_ context.Context, r feature.Request) (balance endpoint.Balance, _ error) {
	var notFound error
	err := s.Store.View(func(tx store.ReadTx) {
		serviceID := ""
		if name := r.Query.Get("service"); name != "" {
			svc, err := tx.FindService(name)
			if err != nil {
				notFound = err
				return
			}
			serviceID = svc.Id
		}
		balance = placement.Balance(tx, s.Headroom.Room(), serviceID)
	})
	if err != nil {
		return balance, err
	}
	return balance, notFound
}
