package apidoc

import (
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"skein/manager/control"
)

// labelPages links the labels that have no row in labels.md. A name that ends in .* stands for a group, whose keys that page has.
var labelPages = map[string]string{
	"skein.alerts.disk":            "[Alerts](../operate/monitoring.md#alerts)",
	"skein.autoscale.*":            "[Scaling](../guides/scaling.md#replicas)",
	"skein.backup.*":               "[Backups](../guides/backups.md#settings-of-a-volume)",
	"skein.blue-green.*":           "[Canary and blue/green](../guides/canary.md#labels)",
	"skein.canary.*":               "[Canary and blue/green](../guides/canary.md#labels)",
	"skein.cloud.metadata":         "[Machines](../operate/machines.md)",
	"skein.cluster-volume.*":       "[Cluster volumes](../guides/cluster-volumes.md#use-a-volume); a deploy makes it of `x-cluster-spec`",
	"skein.compare-answers":        "[How a deploy compares answers](../concepts/answers.md#turn-the-comparison-off)",
	"skein.configs.*":              "[Secrets and configs](../guides/secrets.md)",
	"skein.cron.*":                 "[Cron jobs](../guides/cron.md)",
	"skein.csi.driver":             "[Cluster volumes](../guides/cluster-volumes.md#run-a-driver)",
	"skein.csi.fence":              "[Cluster volumes](../guides/cluster-volumes.md#a-dead-machine)",
	"skein.csi.role":               "[Cluster volumes](../guides/cluster-volumes.md#run-a-driver)",
	"skein.csi.socket":             "[Cluster volumes](../guides/cluster-volumes.md#run-a-driver)",
	"skein.freeze":                 "[Decisions and freeze](../concepts/freeze.md)",
	"skein.hook":                   "[Plans and rollbacks](../concepts/rollbacks.md)",
	"skein.member-of":              "[Member sets](#member-sets)",
	"skein.drain.force":            "[Member sets](#member-sets)",
	"skein.node.routes":            "[Nodes that serve](../guides/certificates.md#nodes-that-serve)",
	"skein.outbound.allow":         "[Decisions and freeze](../concepts/freeze.md)",
	"skein.ports.*":                "[Host addresses](../concepts/networking.md#host-addresses)",
	"skein.preview.allow":          "[Previews](../guides/previews.md#what-is-different)",
	"skein.preview.domain":         "[Previews](../guides/previews.md)",
	"skein.resources.*":            "[Scaling](../guides/scaling.md#limits-and-reservations)",
	"skein.routes.*":               "[Routes](../guides/routes.md#labels)",
	"skein.routes.trusted-proxies": "[Proxies and load balancers](../guides/routes.md#proxies-and-load-balancers)",
	"skein.run":                    "[Options of `docker run`](#options-of-docker-run-in-a-service)",
	"skein.secrets.*":              "[Secrets and configs](../guides/secrets.md)",
	"skein.standby.*":              "[Standby copies](../guides/standby.md)",
	"skein.volume.stack":           "[Access](../operate/access.md); Skein sets it",
	"skein.volume.unnamed":         "[Unnamed volumes](../guides/volumes.md#binds-and-unnamed-volumes); Skein sets it",
}

// otherLabels has the kind of object for labels that are not in the managers' tables.
var otherLabels = map[string]string{
	"skein.cloud.metadata": "container", "skein.csi.driver": "container", "skein.csi.fence": "container", "skein.csi.role": "container", "skein.csi.socket": "container",
	"skein.run": "container", "skein.volume.stack": "volume", "skein.volume.unnamed": "volume",
}

// labelsInCode returns the kinds of objects of each label that managers accept, or that the source declares as a constant Label….
func labelsInCode(t *testing.T) map[string][]string {
	kinds := map[string][]string{}
	for _, kind := range []string{"service", "node", "network", "cluster"} {
		for _, name := range control.Options(kind) {
			kinds[name] = append(kinds[name], kind)
		}
	}
	constant := regexp.MustCompile(`\bLabel\w* += "(skein\.[a-z.-]+)"`)
	for _, folder := range []string{"agent", "manager", "overlay", "runtime"} {
		err := filepath.WalkDir("../../"+folder, func(file string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
				return err
			}
			for _, m := range constant.FindAllStringSubmatch(read(t, file), -1) {
				if kind, ok := otherLabels[m[1]]; ok {
					kinds[m[1]] = []string{kind}
				} else if kinds[m[1]] == nil {
					t.Errorf("%s declares the label %s: add its kind of object to otherLabels", file, m[1])
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return kinds
}

func TestLabelsPage(t *testing.T) {
	const file = "docs/reference/labels.md"
	written, _, _ := strings.Cut(read(t, "../../"+file), generated)
	links := maps.Clone(labelPages)
	row := regexp.MustCompile("(?m)^\\| `(skein\\.[a-z.-]+)")
	for section := range strings.SplitSeq(written, "\n## ") {
		title, _, _ := strings.Cut(section, "\n")
		for _, m := range row.FindAllStringSubmatch(section, -1) {
			links[m[1]] = fmt.Sprintf("[%s](#%s)", title, strings.ReplaceAll(strings.ToLower(title), " ", "-"))
		}
	}
	var b strings.Builder
	b.WriteString(written + generated + "## All labels\n\n| label | on | see |\n|---|---|---|\n")
	kinds := labelsInCode(t)
	for _, name := range slices.Sorted(maps.Keys(kinds)) {
		on := strings.Join(kinds[name], ", ")
		if links[name+".*"] != "" {
			name += ".*"
		}
		if links[name] == "" {
			t.Errorf("the label %s is not described: give it a row in %s, or add its page to labelPages", name, file)
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", name, on, links[name])
		delete(links, name)
	}
	for name := range links {
		t.Errorf("the code has no label %s: remove it from %s or from labelPages", name, file)
	}
	current(t, file, b.String())
}
