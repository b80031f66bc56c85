package leases

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api/volumepb"
	"skein/manager/store"
)

// Whoever took such a lease for absent would conclude that its node has stopped writing.
func TestAnUndecodableLeaseHasNotEnded(t *testing.T) {
	volumes := []string{"data", "log"}
	for name, ask := range map[string]func(*cluster) error{
		"Unrenewed": func(c *cluster) error {
			c.damage("log")
			_, err := c.leader.Unrenewed("a", volumes)
			return err
		},
		"Expiry": func(c *cluster) error {
			c.damage("log")
			_, err := c.leader.Expiry(c.Context(), "a", volumes)
			return err
		},
		"End": func(c *cluster) error {
			c.damage("log")
			_, err := c.leader.End(c.Context(), "a", volumes)
			return err
		},
		"End, when it is damaged during the wait": func(c *cluster) error {
			c.witness.onFence = func() { c.damage("log") }
			_, err := c.leader.End(c.Context(), "a", volumes)
			return err
		},
		"Renew": func(c *cluster) error {
			c.damage("log")
			_, err := c.leader.Renew(c.Context(), &volumepb.LeaseList{NodeId: "a"})
			return err
		},
		"notify": func(c *cluster) error {
			c.damage("log")
			return c.leader.notify(c.Context(), "a", store.Document[lease]{Name: key("a", "log")})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				c.give("data", oneMinute)
				c.give("log", oneMinute)
				c.confirm()
				if err := ask(c); !errdefs.IsDataLoss(err) {
					t.Errorf("got %v, want the error of the document", err)
				}
			})
		})
	}
}

func TestAnUndecodableLeaseDoesNotShortenAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.commit(store.Collection[string](leases).Put(key("0", "other"), "no lease"))
		c.give("data", oneMinute)
		time.Sleep(time.Hour)
		c.confirm() // This makes the leader forget the renewals of leases that are gone.
		end, err := c.leader.Unrenewed("a", []string{"data"})
		if err != nil || time.Until(end) != time.Minute {
			t.Errorf("it ends in %v (%v), want a minute", time.Until(end), err)
		}
	})
}
