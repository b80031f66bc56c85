package volumes_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
)

// report has a node list its volumes, given as "NODE: NAME ID GENERATION, NAME ID GENERATION".
func (c *cluster) report(line string) *volumepb.Answer {
	node, disk, _ := strings.Cut(line, ":")
	var data []*volumepb.Found
	for entry := range strings.SplitSeq(disk, ",") {
		if words := strings.Fields(entry); len(words) > 0 {
			generation, _ := strconv.ParseUint(words[2], 10, 64) // The tables are right.
			data = append(data, &volumepb.Found{Name: words[0], Kind: string(volume.Named), Id: words[1], Generation: generation})
		}
	}
	return blog{c}.lists(node, data...)
}

// nextTask returns "to NODE" or "anywhere" for the next task of db, or why it waits.
func (c *cluster) nextTask() string {
	var p volumes.Place
	c.store.View(func(tx store.ReadTx) {
		p = volumes.Open(tx, nil).Place(&store.Task{ServiceID: "db", Slot: 1, Revision: 1})
	})

	switch {
	case p.Wait != "":
		return p.Wait
	case p.Node != "":
		return "to " + p.Node
	}
	return "anywhere"
}

func TestARecoveredStateComparesAcrossNames(t *testing.T) {
	const laterAside = "data.before-20010909-020000"
	switchTo := func(spare, node string) string {
		return fmt.Sprintf(`node %s has a newer copy named %s: switch to it with "skein volume adopt --spare %[2]s data %[1]s"`, node, spare)
	}

	for _, test := range []struct {
		name string
		// forgotten is set if the volume was created after the backup. Otherwise that has it on node a, as x 1.
		forgotten bool
		// known is a report from before the backup.
		known   string
		reports []string
		then    string
		want    string
	}{
		{name: "nothing has changed, and a node is lost", reports: []string{"a: data x 1"}, want: "to a"},
		{name: "a restore has ended", reports: []string{"a: data x 2, " + asideData + " x 1"}, want: "to a"},
		{name: "a restore has not begun to switch", reports: []string{"a: data x 1, " + restoredData + " r 1"}, want: "to a"},
		{name: "a switch was called off", reports: []string{"a: data x 3, " + restoredData + " x 2"}, want: "to a"},
		{name: "restored elsewhere, and moved back", reports: []string{"b: " + asideData + " x 2", "a: data x 4"}, want: "to a"},
		{name: "restored elsewhere, and moved on", reports: []string{"a: " + asideData + " x 2", "b: data x 4"}, want: "to b"},
		{name: "other data has a higher generation", reports: []string{"b: named y 5", "a: data x 1"}, want: "to a"},
		{name: "the former name is the outdated one", reports: []string{"b: named x 2", "a: data x 3"}, want: "to a"},

		{name: "half a switch", reports: []string{"a: data x 1, " + restoredData + " x 2"}, want: "may be outdated, and " + switchTo(restoredData, "a")},
		{name: "the backup knows the spare", known: "a: data x 1, " + restoredData + " r 1", reports: []string{"a: data x 1, " + restoredData + " x 2"}, want: switchTo(restoredData, "a")},
		{name: "between the renames", reports: []string{"a: " + asideData + " x 1, " + restoredData + " x 2"}, want: "is missing, and " + switchTo(restoredData, "a")},
		{name: "between the renames of a reset elsewhere", reports: []string{"b: " + asideData + " x 2", "a: data x 1"}, want: switchTo(asideData, "b")},
		{name: "renamed, the newer first", reports: []string{"b: named x 3", "a: data x 1"}, want: switchTo("named", "b")},
		{name: "renamed, the older first", reports: []string{"a: data x 2", "b: named x 3"}, want: switchTo("named", "b")},
		{name: "renamed, and the older is back later", reports: []string{"b: named x 3", "a:", "a: data x 1"}, want: switchTo("named", "b")},
		{name: "the newer name is in conflict", reports: []string{"a: data x 1, named x 2", "b: named x 3"}, want: `"skein volume adopt named NODE"`},

		{name: "the older is chosen", reports: []string{"b: named x 5", "a: data x 1"}, then: "adopt a; has a x 6; join c c; has c y 1", want: "to a"},
		{name: "the newer is deleted", reports: []string{"b: named x 3", "a: data x 1", "b:"}, want: `"skein volume adopt data NODE"`},

		{name: "forgotten, between the renames", forgotten: true, reports: []string{"b:", "a: " + asideData + " x 1, " + restoredData + " x 2"}, want: switchTo(restoredData, "a")},
		{name: "forgotten, between the renames of an undo", forgotten: true, reports: []string{"b:", "a: " + asideData + " x 3, " + laterAside + " x 2"}, want: switchTo(asideData, "a")},
		{name: "forgotten, and deleted", forgotten: true, reports: []string{"b:", "a: " + asideData + " x 1, " + laterAside + " x 2"}, want: "anywhere"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t)
			if test.forgotten {
				c.play("deletes a x 1")
			}
			if test.known != "" {
				c.report(test.known)
			}

			c.play("recover")
			for _, line := range test.reports {
				c.report(line)
			}
			if test.then != "" {
				c.play(test.then)
			}

			if got := c.nextTask(); !strings.HasSuffix(got, test.want) {
				t.Errorf("the task goes %q, want %q", got, test.want)
			}
		})
	}
}

func TestAPruneKeepsTheNewerCopy(t *testing.T) {
	c := newCluster(t)
	c.play("recover; has a x 1")
	c.report("b: named x 2, unused y 2")

	if inUse := c.report("b: named x 2, unused y 2").InUse; !slices.Equal(inUse, []string{"named"}) {
		t.Errorf("in use: %v", inUse)
	}
}

func TestARenamedCacheIsNotWorthAWait(t *testing.T) {
	b := newBlog(t)
	b.put(blogService("db"))
	cache := anonymousAt("/var/cache/app")
	b.reach(b.run("db", "a", cache), api.TaskFailed)

	b.play("recover")
	b.report("b: named x 3")
	b.lists("a", cache)
	b.run("db", "a", cache)
}

func TestANamingWithoutRenamingOutranksWhatItLeaves(t *testing.T) {
	b := newBlog(t)
	b.put(blogService("db"))
	anonymous := anonymousAt("/data")
	anonymous.Unwritten = true
	b.reach(b.run("db", "a", anonymous), api.TaskFailed)
	b.play("down a")

	b.put(blogService("db", namedData))
	named := found("y", "1")[0]
	named.Empty = true
	stamps := b.claim(b.assign("db", "b"), named).Stamps
	if len(stamps) != 1 || stamps[0].Id != anonymous.Id || stamps[0].Generation != 2 {
		t.Errorf("the node is to store %v, want the generation after that of the anonymous volume", stamps)
	}
}

func TestASpareThatItsNodeHasStampedStaysUsable(t *testing.T) {
	c := newCluster(t)
	c.reportOfA("data x 1", restoredData+" r 1")
	c.switchTo(restoredData, "")
	c.reportOfA("data x 1", restoredData+" x 2")

	c.play("adopt a")
	c.reportOfA("data x 3", restoredData+" x 2")
	c.switchTo(restoredData, "")
}
