package program

import (
	"context"
	"errors"
	"reflect"

	"github.com/moby/moby/client"
)

// RollBack asks for a service's previous spec. An update that begins or ends meanwhile gives the service a new version,
// which Docker's API answers with a refusal. Only then is the request made again.
func RollBack(ctx context.Context, api *client.Client, service string) error {
	before, err := api.ServiceInspect(ctx, service, client.ServiceInspectOptions{})
	if err != nil {
		return err
	}
	for {
		request := client.ServiceUpdateOptions{Version: before.Service.Version, Spec: before.Service.Spec, Rollback: "previous"}
		_, refusal := api.ServiceUpdate(ctx, before.Service.ID, request)
		if refusal == nil {
			return nil
		}
		after, err := api.ServiceInspect(ctx, service, client.ServiceInspectOptions{})
		if err != nil {
			return errors.Join(refusal, err)
		}
		onlyStatusChanged := after.Service.Version != before.Service.Version && reflect.DeepEqual(after.Service.Spec, before.Service.Spec)
		if !onlyStatusChanged {
			return refusal
		}
		before = after
	}
}
