package deploy

import (
	"archive/tar"
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"testing"

	godigest "github.com/opencontainers/go-digest"

	"skein/manager/api/project"
	"skein/runtime/packed"
)

func (c *cluster) openPacked(_ context.Context, image string) (io.ReadCloser, error) {
	if c.layers[image] == nil {
		return nil, fs.ErrNotExist
	}
	return io.NopCloser(bytes.NewReader(c.layers[image])), nil
}

// upload stores ./d as an image of a stack, with one file, and returns its bind.
func (c *cluster) upload(stack, content string) project.Bind {
	var data bytes.Buffer
	archive := tar.NewWriter(&data)
	c.must(nil, archive.WriteHeader(&tar.Header{Name: packed.Subpath("./d/a"), Size: int64(len(content))}))
	c.must(io.WriteString(archive, content))
	c.must(nil, archive.Close())

	layer := packed.Layer{Digest: godigest.FromBytes(data.Bytes()).String(), Size: int64(data.Len())}
	c.layers = map[string][]byte{packed.ImageOf(stack, layer).Name(): data.Bytes()}
	return project.Bind{Path: "./d", Source: "/p/d", Relative: true, Packed: &project.Packed{Layer: layer}}
}

func TestProductionsCredentialInALargeBind(t *testing.T) {
	const live = "a-live-key-of-production"
	web := func(key string, mounts ...string) project.Service {
		return app("web", "v1", with(`"TaskTemplate":{"ContainerSpec":{"Env":["V=1","STRIPE_SECRET_KEY=%s"]}}`, key), binds(mounts...))
	}

	for _, test := range []struct {
		name, content, want  string
		isMissing, isCovered bool
	}{
		{name: "the key", content: "key=" + live, want: "STRIPE_SECRET_KEY, in web (as file:d/a)"},
		{name: "another key", content: "key=a-test-key"},
		{name: "the key below another bind", content: "key=" + live, isCovered: true},
		{name: "no upload", content: "key=" + live, isMissing: true, want: "./d could not be searched"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(web(live)), project.Succeeded)
				c.openPreview()

				large := c.upload(previewStack, test.content)
				p := bound(web("its-own", "/p/d:/d:ro"), large)
				if test.isCovered {
					p = bound(web("its-own", "/p/d:/d:ro", "/p/a:/d/a:ro"), found("/p/a", "", "harmless"), large)
				}
				if test.isMissing {
					c.layers = nil
					c.must(c.call(post+"plan", previewStack, c.asPreview(p)))
				}

				_, err := c.call(post+"apply", previewStack, c.asPreview(p))
				if (err == nil) != (test.want == "") || !strings.Contains(fmt.Sprint(err), test.want) || strings.Contains(fmt.Sprint(err), live) {
					c.Errorf("the refusal: %v", err)
				}
			})
		})
	}
}

func TestRollbackToALargeBindAfterRemoval(t *testing.T) {
	for _, test := range []struct {
		name, script string
		deploysAgain bool
		refused      bool
	}{
		{name: "a plain removal", script: "rm"},
		{name: "-v", script: "rm -v", refused: true},
		{name: "-v, and the same files again", script: "rm -v", deploysAgain: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(bound(app("web", "v1", binds("/p/d:/d:ro")), c.upload("shop", "a")), project.Succeeded)
				c.playWithRemovals(test.script)
				if test.deploysAgain {
					c.deploy(bound(app("web", "v2", binds("/p/d:/d:ro")), c.upload("shop", "a")), project.Succeeded)
				}

				if test.refused {
					c.refuses("rollback", project.Rollback{}, "upload of ./d was deleted")
					return
				}
				c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: 1}), project.Succeeded)
			})
		})
	}
}

func TestAFolderThatGrowsOrShrinksHasChanged(t *testing.T) {
	inCluster(t, func(c *cluster) {
		version := func(b project.Bind) project.Project { return bound(app("web", "v1", binds("/p/d:/d:ro")), b) }
		c.deploy(version(found("/p/d", "a", "1", "b", "2")), project.Succeeded)

		for _, b := range []project.Bind{c.upload("shop", "large"), found("/p/d", "a", "3")} {
			var shown []string
			for _, change := range c.plan(version(b)).Changes {
				if !change.Internal || change.Kind == project.KindFile {
					shown = append(shown, fmt.Sprint(change.Action, " ", change.Name, change.Summary))
				}
			}
			if got := strings.Join(shown, ", "); got != "update ./d[], update shop_web[d changed]" {
				c.Errorf("the plan: %s", got)
			}
			c.deploy(version(b), project.Succeeded)
		}
	})
}
