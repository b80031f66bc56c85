package dispatcher_test

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/encryption"
)

func (l *lab) changeCluster(change func(*api.ClusterRecord)) {
	var c *api.ClusterRecord
	l.store.View(func(tx store.ReadTx) { c = proto.CloneOf(tx.Cluster()) })
	change(c)
	l.apply(&api.Change{Kind: &api.Change_PutCluster{PutCluster: c}})
}

func (l *lab) encrypting(name, addr string) *peer {
	return l.dial(name).hello(&api.Hello{Hostname: name, UnderlayAddr: addr, FeatureLevel: api.FeatureLevel, Crypt: &api.NodeCrypt{AllTraffic: true}})
}

// A public address starts the switch of a cluster of 0.15.0, which ends when all live nodes have reached each other, and never goes back by itself.
func TestSwitchOfEncryption(t *testing.T) {
	bubble(t, func(l *lab) {
		l.changeCluster(func(c *api.ClusterRecord) { c.EncryptIfPublic = true })
		l.node("a", "b", "down")
		expect := func(when string, want api.Encryption) {
			t.Helper()
			time.Sleep(1100 * time.Millisecond)
			l.store.View(func(tx store.ReadTx) {
				if got := encryption.Of(tx); got != want {
					t.Errorf("%s: %v, want %v", when, got, want)
				}
			})
		}
		a := l.encrypting("a", "10.0.0.1")
		defer a.cancel()
		expect("private addresses", api.Encryption_OFF)
		b := l.encrypting("b", "203.0.113.2")
		defer b.cancel()
		a.facts(&api.NodeFacts{Encryption: api.Encryption_STARTING, Unswitched: []uint32{3}})
		expect("one has not begun", api.Encryption_STARTING)
		b.facts(&api.NodeFacts{Encryption: api.Encryption_STARTING, Unswitched: []uint32{1, 3}})
		expect("one does not reach the other", api.Encryption_STARTING)
		b.facts(&api.NodeFacts{Encryption: api.Encryption_STARTING, Unswitched: []uint32{3}})
		expect("only a node that is down is left", api.Encryption_ON)
		defer l.encrypting("b", "10.0.0.2").cancel()
		expect("the public address is gone", api.Encryption_ON)
		l.changeCluster(func(c *api.ClusterRecord) { c.SpecJson = []byte(`{"Labels":{"skein.encryption":"off"}}`) })
		expect("the owner turns it off", api.Encryption_STOPPING)
	})
}

func TestPatienceFollowsDelay(t *testing.T) {
	for millis, downAfter := range map[uint32]time.Duration{0: 4 * time.Second, 80: 8 * time.Second, 1 << 31: 19 * time.Second} {
		bubble(t, func(l *lab) {
			l.node("a")
			a := l.encrypting("a", "10.0.0.1")
			defer a.cancel()
			time.Sleep(2 * time.Second)
			a.send(&api.AgentMessage{Kind: &api.AgentMessage_Heartbeat{Heartbeat: &api.Heartbeat{Delay: &api.NodeDelay{Millis: millis}}}})
			time.Sleep(downAfter - time.Second/2)
			for _, want := range []string{"ready", "down"} {
				l.store.View(func(tx store.ReadTx) {
					if got := tx.Node(id("a")).Status.State; got != want {
						t.Errorf("%d ms away, about %v silent: %s, want %s", millis, downAfter, got, want)
					}
				})
				time.Sleep(time.Second)
			}
		})
	}
}
