package packaging

import (
	"bytes"
	"embed"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"

	"github.com/spf13/cobra"
)

// hostFiles keep networkd, NetworkManager and sysctl away from Skein's devices.
//
//go:embed host
var hostFiles embed.FS

// Tree has the files that a machine gets, by their paths below a prefix such as /usr.
type Tree map[string][]byte

// Names returns the paths in order.
func (t Tree) Names() []string { return slices.Sorted(maps.Keys(t)) }

// Mode returns the permissions of a file. They are not taken from this computer, which may be Windows or have any umask.
func (Tree) Mode(name string) fs.FileMode {
	if path.Dir(name) == "bin" {
		return 0o755
	}
	return 0o644
}

// Tree gathers an installation below a prefix. The binary for Linux on that architecture must be in the release already.
func (b *Build) Tree(arch, prefix string) (Tree, error) {
	binary, err := os.ReadFile(b.Path(b.BinaryName("linux", arch)))
	if err != nil {
		return nil, err
	}
	licences, err := gatherLicences(arch)
	if err != nil {
		return nil, err
	}
	tree := Tree{
		"bin/skein":                        binary,
		"lib/systemd/system/skein.service": []byte(b.source.Unit(prefix + "/bin/skein")),
		"share/doc/skein/copyright":        licences,
	}
	host, err := fs.Sub(hostFiles, "host")
	if err != nil {
		return nil, err
	}
	err = errors.Join(tree.addFiles("lib", host), tree.addFiles("share/doc/skein", os.DirFS("docs")), tree.addCompletions())
	return tree, err
}

func (t Tree) addFiles(dir string, files fs.FS) error {
	return fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := fs.ReadFile(files, name)
		t[path.Join(dir, name)] = content
		return err
	})
}

// addCompletions needs only the name of the program. The scripts ask skein for all else, and so know the cluster's names.
func (t Tree) addCompletions() error {
	root := &cobra.Command{Use: "skein"}
	var bash, zsh, fish bytes.Buffer
	err := errors.Join(root.GenBashCompletionV2(&bash, true), root.GenZshCompletion(&zsh), root.GenFishCompletion(&fish, true))
	t["share/bash-completion/completions/skein"] = bash.Bytes()
	t[zshCompletion] = zsh.Bytes()
	t["share/fish/vendor_completions.d/skein.fish"] = fish.Bytes()
	return err
}
