// This file lets a client wait for the cluster's state to change, instead of reading it again and again.

package feature

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"skein/manager/api/endpoint"
	"skein/manager/store"
	"skein/runtime/errkind"
)

const maxWait = 20 * time.Second

// Changes returns the feature. It costs nothing while nobody waits.
func Changes(env Env) Feature {
	wait := func(ctx context.Context, r Request) (now endpoint.StateVersion, _ error) {
		after, err := strconv.ParseUint(cmp.Or(r.Query.Get("after"), "0"), 10, 64)
		if err != nil {
			return now, errkind.Invalid(`invalid value for "after": want the Version of an earlier answer`)
		}
		limited, cancel := context.WithTimeout(ctx, maxWait)
		defer cancel()
		_ = Await(limited, env.Store, func(tx store.ReadTx) bool { // no change is an answer too
			now.Version = tx.Version()
			return now.Version != after
		})
		return now, ctx.Err()
	}
	return Feature{Name: "changes", Routes: Routes(endpoint.Bind(endpoint.AwaitChange, wait))}
}
