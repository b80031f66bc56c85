// Package changes lets a client wait for the cluster's state to change, instead of reading it again and again.
package changes

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"skein/manager/api/endpoint"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/runtime/errkind"
)

const maxWait = 20 * time.Second

// New returns the feature. It costs nothing while nobody waits.
func New(env feature.Env) feature.Feature {
	wait := func(ctx context.Context, r feature.Request) (now endpoint.StateVersion, _ error) {
		after, err := strconv.ParseUint(cmp.Or(r.Query.Get("after"), "0"), 10, 64)
		if err != nil {
			return now, errkind.Invalid(`invalid value for "after": want the Version of an earlier answer`)
		}
		limited, cancel := context.WithTimeout(ctx, maxWait)
		defer cancel()
		_ = feature.Await(limited, env.Store, func(tx store.ReadTx) bool { // no change is an answer too
			now.Version = tx.Version()
			return now.Version != after
		})
		return now, ctx.Err()
	}
	return feature.Feature{Name: "changes", Routes: feature.Routes(endpoint.Bind(endpoint.AwaitChange, wait))}
}
