package appvars

import (
	"skein/manager/api/redact"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// LogHider hides values and secrets in one stream of a service's log. It is not for concurrent use.
type LogHider struct {
	store     *store.Store
	serviceID string
	version   uint64 // of the service, when values were read
	values    *redact.Values
}

// NewLogHider fails if the store does not have the service, since nothing could be hidden then.
func NewLogHider(s *store.Store, serviceID string) (*LogHider, error) {
	h := &LogHider{store: s, serviceID: serviceID}
	if err := h.refresh(); err != nil {
		return nil, err
	}
	if h.values == nil {
		return nil, errkind.NotFound("service %s not found", serviceID)
	}
	return h, nil
}

// Hide returns a line without the values and secrets of the service.
func (h *LogHider) Hide(line string) string {
	if err := h.refresh(); err != nil {
		return redact.Hidden
	}
	return h.values.Text(line)
}

// refresh reads the values again if the service has changed, since a followed log outlasts deploys.
// A removed service keeps the values that it had.
func (h *LogHider) refresh() error {
	return h.store.View(func(tx store.ReadTx) {
		svc := tx.Service(h.serviceID)
		if svc == nil {
			return
		}
		if version := svc.Meta.GetVersion(); h.values == nil || version != h.version {
			h.values = ConfidentialInLogs(tx, svc)
			h.version = version
		}
	})
}
