package deploy

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"
	docker "github.com/moby/moby/client"
	"go.yaml.in/yaml/v3"

	composefile "skein/cmd/cli/stack"
	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

// manualFiles returns the Compose files that the manual shows, by their places. A block in which a service has neither an image nor a
// build only adds to another.
func manualFiles(t *testing.T) map[string]string {
	block := regexp.MustCompile("(?s)```yaml\n(.*?)```")
	files := map[string]string{}

	err := fs.WalkDir(os.DirFS("../../.."), "docs", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".md" && entry.Name() != "compose.yaml" {
			return err
		}
		text, err := os.ReadFile("../../../" + name)
		if entry.Name() == "compose.yaml" {
			files[name] = string(text)
		}
		for i, match := range block.FindAllStringSubmatch(string(text), -1) {
			if isWholeFile(match[1]) {
				files[fmt.Sprint(name, "#", i+1)] = match[1]
			}
		}
		return err
	})
	if err != nil || len(files) < 20 {
		t.Fatalf("found %d files: %v", len(files), err)
	}
	return files
}

func isWholeFile(text string) bool {
	var file struct{ Services map[string]map[string]any }
	if yaml.Unmarshal([]byte(text), &file) != nil {
		return false
	}

	for _, service := range file.Services {
		if service["image"] == nil && service["build"] == nil {
			return false
		}
	}
	return len(file.Services) > 0
}

// TestNoFileOfTheManualNeedsAllow plays a first deploy and four ordinary edits. Each task has written to all that it mounts.
func TestNoFileOfTheManualNeedsAllow(t *testing.T) {
	for place, text := range manualFiles(t) {
		t.Run(place, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				file, review := c.readManualFile(text)
				c.providePrerequisites(text, file)

				passes := func(edit string, p project.Project) {
					if err := c.planReviewed(p, review).Refusal(); err != nil {
						t.Errorf("%s: %v", edit, err)
					}
				}
				passes("first", file)
				verdict := project.Succeeded
				if !c.planReviewed(file, review).Fits() { // These nodes have no GPU, label or cluster volume.
					verdict = project.Failed
				}
				c.await(ask[project.Deploy](c, post+"apply", "shop?"+review.Query(), file), verdict)
				c.claimAll()
				passes("unchanged", file)

				edited := ledger.Clone(file)
				for _, s := range edited.Services {
					name, _, _ := strings.Cut(s.Spec.TaskTemplate.ContainerSpec.Image, ":")
					s.Spec.TaskTemplate.ContainerSpec.Image = name + ":next"
				}
				passes("new images", edited)

				edited = ledger.Clone(file)
				edited.Services = append(edited.Services, app("extra", "v1", storedIn("shop_extra:/extra")))
				passes("one more service", edited)

				for _, s := range file.Services {
					if len(ledger.MountsOfSpec(&s.Spec)) == 0 && !route.IsRouted(&s.Spec) {
						passes("without "+s.Spec.Name, withoutService(file, s.Spec.Name))
					}
				}
			})
		})
	}
}

func withoutService(file project.Project, name string) project.Project {
	file = ledger.Clone(file)
	file.Services = slices.DeleteFunc(file.Services, func(s project.Service) bool { return s.Spec.Name == name })
	for _, s := range file.Services {
		delete(s.DependsOn, name)
	}
	return file
}

// readManualFile gives each required variable a value, and each file that the text names a line.
func (c *cluster) readManualFile(text string) (project.Project, project.Review) {
	dir := c.TempDir()
	write := func(name, content string) {
		c.must(nil, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		c.must(nil, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	for _, match := range regexp.MustCompile(`(?:file: *|\./)([\w./-]*\.\w+)`).FindAllStringSubmatch(text, -1) {
		write(match[1], "A=1\n")
	}
	write("Dockerfile", "FROM scratch\n")
	write("compose.yaml", text)
	if strings.Contains(text, "- .:") { // The manual binds the whole project only in a checkout.
		c.must(exec.Command("git", "-C", dir, "init").Output())
		c.must(exec.Command("git", "-C", dir, "add", "Dockerfile").Output())
	}

	var env []string
	for _, match := range regexp.MustCompile(`\$\{(\w+)(?::?\?|\})|environment: (\w+)`).FindAllStringSubmatch(text, -1) {
		env = append(env, match[1]+match[2]+"=value.test")
	}
	source, err := composefile.Open(composefile.Input{Files: []string{filepath.Join(dir, "compose.yaml")}, Env: env})
	c.must(nil, err)

	deployment, err := composefile.Prepare(c.Context(), terminalOfManual{}, source, composefile.Options{
		Name: "shop", ResolveImage: "never", Prune: true, Quiet: true, Build: composefile.BuildNone,
		ComposeFirst: true,
		Check:        func(project.Check) (project.Refusals, error) { return project.Refusals{}, nil },
	})
	c.must(nil, err)

	file, err := deployment.Project(c.Context())
	c.must(nil, err)
	return file, deployment.Review(c.Context(), file, nil)
}

// providePrerequisites makes the backup targets, and all that the file calls external.
func (c *cluster) providePrerequisites(text string, file project.Project) {
	for _, match := range regexp.MustCompile(`\bto: (\w+)`).FindAllStringSubmatch(text, -1) {
		storetest.Commit(c, c.store, store.Collection[struct{}]("backup-targets").Put(match[1], struct{}{}))
	}

	var external []*volumepb.Found
	made := map[string]bool{}
	for _, n := range file.Networks {
		made[n.Name] = true
	}
	for _, secret := range file.Secrets {
		made[secret.Name] = true
	}

	for _, s := range file.Services {
		for _, name := range ledger.ExternalVolumesOf(&s.Spec) {
			external = append(external, &volumepb.Found{Name: name, Kind: string(volume.Named), Id: name, Generation: 1})
		}
		for _, n := range s.Spec.TaskTemplate.Networks {
			if !made[n.Target] && n.Target != "host" {
				made[n.Target] = true
				c.must(c.control.CreateNetwork(c.Context(), &api.CreateRequest{SpecJson: ledger.Encode(map[string]string{"Name": n.Target})}))
			}
		}
		for _, ref := range s.Spec.TaskTemplate.ContainerSpec.Secrets {
			if !made[ref.SecretName] {
				made[ref.SecretName] = true
				spec := swarm.SecretSpec{Annotations: swarm.Annotations{Name: ref.SecretName}, Data: []byte("a")}
				c.must(c.control.CreateDependency(c.Context(), &api.DependencyRequest{Kind: store.KindSecret, SpecJson: ledger.Encode(spec)}))
			}
		}
	}

	c.reportFrom("n0", external...)
	for _, node := range []string{"n1", "n2", "n3"} {
		c.reportFrom(node)
	}
}

type terminalOfManual struct{ silentTerminal }

func (terminalOfManual) Client() docker.APIClient { return daemonOfManual{} }

// daemonOfManual has every network, secret and config, and no image.
type daemonOfManual struct{ emptyDaemon }

func (daemonOfManual) NetworkInspect(context.Context, string, docker.NetworkInspectOptions) (found docker.NetworkInspectResult, _ error) {
	found.Network.Scope = "swarm"
	return found, nil
}

func (daemonOfManual) SecretInspect(context.Context, string, docker.SecretInspectOptions) (docker.SecretInspectResult, error) {
	return docker.SecretInspectResult{}, nil
}

func (daemonOfManual) NodeList(context.Context, docker.NodeListOptions) (docker.NodeListResult, error) {
	return docker.NodeListResult{}, nil
}

func (daemonOfManual) ImageInspect(context.Context, string, ...docker.ImageInspectOption) (docker.ImageInspectResult, error) {
	return docker.ImageInspectResult{}, errdefs.ErrNotFound
}

func (daemonOfManual) ConfigInspect(context.Context, string, docker.ConfigInspectOptions) (docker.ConfigInspectResult, error) {
	return docker.ConfigInspectResult{}, nil
}

func (daemonOfManual) DistributionInspect(context.Context, string, docker.DistributionInspectOptions) (docker.DistributionInspectResult, error) {
	return docker.DistributionInspectResult{}, errdefs.ErrNotFound
}
