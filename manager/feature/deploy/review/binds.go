// This file has the rules on binds at which tasks would miss the project's files, or keep old ones.

package review

import (
	"fmt"
	"strings"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/store"
)

// MissingFiles refuses a bind unless the nodes have the client's files there. If it is taken, data of their own will do too.
func MissingFiles(b project.Bind, local project.LocalFiles, taken bool) *PathCheck {
	return &PathCheck{
		code:       project.RiskMissingFiles,
		Source:     b.Source,
		needsProof: true,
		IsAtRisk: func(node NodePaths) (bool, error) {
			there, err := node.Inspect(b.Source, local.Samples)
			isInUse := taken && there.GetHasFiles()
			return !there.GetHasSamples() && !isInUse, err
		},
		risk: func(nodes string) project.Risk { return hiddenFilesRisk(b, local, nodes) },
	}
}

func hiddenFilesRisk(b project.Bind, local project.LocalFiles, nodes string) project.Risk {
	cause := fmt.Sprintf("%s is not uploaded, so tasks on %s would not see its files, such as %s", b.Path, nodes, printable.Line(local.Samples[0].Name))
	setNode := "set " + BindSetting(b, project.BindNode)
	useNode := "To start with the node's folder, " + setNode
	ifWritten := "If they write there, " + setNode + " to start with the node's folder"
	if local.Samples[0].Name == "" {
		cause = fmt.Sprintf("%s is not uploaded, so tasks on %s would not see that file", b.Path, nodes)
		useNode = "To use the node's file, copy it there and " + setNode
		ifWritten = "If they write to it, copy it to the node and " + setNode
	}

	const ifRead = "If tasks only read it, add :ro to upload it. "
	var fix string
	switch {
	case IsUploadable(b):
		fix = "To upload it read-only, set " + BindSetting(b, project.BindFiles) + ". " + useNode
	case local.LacksReadOnly && local.SeedsFailed:
		fix = ifRead + ifWritten + ". For tasks that need its files and write there too, it cannot be uploaded, since " + b.Why
	case local.LacksReadOnly:
		fix = ifRead + ifWritten
	default:
		fix = "That is because " + b.Why + ". " + useNode
	}
	return project.Risk{Name: b.Path, Cause: cause, Fix: fix}
}

// MissingBuild is MissingFiles for the output of a build in a folder whose tracked files arrive.
func MissingBuild(b project.Bind, local project.LocalFiles) *PathCheck {
	built := project.Bind{Path: strings.TrimSuffix(b.Path, "/") + "/" + local.BuiltFolder}
	return &PathCheck{
		code:       project.RiskMissingFiles,
		Source:     b.Source,
		needsProof: true,
		IsAtRisk: func(node NodePaths) (bool, error) {
			there, err := node.Inspect(b.Source, local.Built)
			return !there.GetHasSamples(), err
		},
		risk: func(nodes string) project.Risk {
			cause := fmt.Sprintf("%s is not uploaded, since git does not track it, so tasks on %s would not see its files, such as %s",
				printable.Line(built.Path), nodes, printable.Line(local.Built[0].Name))
			fix := "Unless tasks build it themselves, give it a bind of its own with :ro, and set " + BindSetting(built, project.BindFiles)
			return project.Risk{Name: b.Path, Cause: cause, Fix: fix}
		},
	}
}

// ChangedSource refuses to exchange a path of the nodes that has files for one without.
func ChangedSource(b project.Bind, former mount.Mount) *PathCheck {
	return &PathCheck{
		code:   project.RiskEmptyPath,
		Source: b.Source,
		IsAtRisk: func(node NodePaths) (bool, error) {
			next, err := node.Inspect(b.Source, nil)
			if err != nil || next.HasFiles {
				return false, err
			}
			was, err := node.Inspect(former.Source, nil)
			return was.GetHasFiles(), err
		},
		risk: func(nodes string) project.Risk {
			cause := fmt.Sprintf("%s was the path %s of the nodes, and would be %s, which has no files on %s", b.Path, former.Source, b.Source, nodes)
			return project.Risk{Name: b.Path, Cause: cause, Fix: FixForChangedSource(b)}
		},
	}
}

// FixForChangedSource is the advice of ChangedSource, which a plan that the gate does not judge gives too.
func FixForChangedSource(b project.Bind) string {
	fix := "Write the former path to keep what is there"
	if IsUploadable(b) {
		fix += ", or set " + BindSetting(b, project.BindFiles) + " to upload the project's files"
	}
	return fix
}

// StaleSeeds refuses a deploy after which tasks would keep the seeds of an earlier one. On the server, they need none.
func StaleSeeds(b project.Bind, local project.LocalFiles) *PathCheck {
	return &PathCheck{
		code:       project.RiskOldCode,
		Source:     b.Source,
		needsProof: true,
		IsAtRisk: func(node NodePaths) (bool, error) {
			if len(local.Samples) == 0 {
				return true, nil // The client can read nothing there, so nothing shows that it is on the node.
			}
			there, err := node.Inspect(b.Source, local.Samples)
			return !there.GetHasSamples(), err
		},
		risk: func(nodes string) project.Risk {
			return project.Risk{
				Name:  b.Path,
				Cause: fmt.Sprintf("%s cannot be uploaded, so tasks on %s would keep the files of an earlier deploy: %s", b.Path, nodes, b.Why),
				Fix:   "Or set " + BindSetting(b, project.BindNode) + " to keep the node's folder as it is",
			}
		},
	}
}

// ReleaseFolder refuses a deploy from a new folder on the node, while a bind of the whole project stays on the first one.
func ReleaseFolder(b project.Bind, local project.LocalFiles, bind mount.Mount) *PathCheck {
	return &PathCheck{
		code:   project.RiskOldCode,
		Source: b.Source,
		IsAtRisk: func(node NodePaths) (bool, error) {
			release, err := node.Inspect(local.Source, local.Samples)
			if err != nil || !release.HasSamples {
				return false, err
			}

			// A folder that the node has made for a laptop's deploy gets the tracked files, wherever they come from.
			first, err := node.Inspect(b.Source, nil)
			return b.Outcome() != project.BindSeeded || first.GetInCheckout(), err
		},
		risk: func(nodes string) project.Risk {
			return project.Risk{
				Name:  b.Path,
				Cause: fmt.Sprintf("tasks on %s would go on running the code in %s, not that in %s, because %q stands for the stack's first folder", nodes, b.Source, local.Source, b.Path),
				Fix:   fmt.Sprintf("To use the folder of each release, write %q. Files that tasks have written would stay behind", BindOfEachCheckout(b.Path, bind)),
			}
		},
	}
}

// BindOfEachCheckout spells a bind of the whole project so that it follows the folder of the deploy.
func BindOfEachCheckout(inProject string, m mount.Mount) string {
	bind := strings.TrimSuffix("${PWD}/"+inProject, "/.") + ":" + m.Target
	if m.ReadOnly {
		bind += ":ro"
	}
	return bind
}

// ReplacedUpload refuses a path of the nodes that has no files in the place of uploaded ones.
func ReplacedUpload(service, source, target string) *PathCheck {
	return &PathCheck{
		code:   project.RiskEmptyPath,
		Source: source,
		IsAtRisk: func(node NodePaths) (bool, error) {
			there, err := node.Inspect(source, nil)
			return !there.GetHasFiles(), err
		},
		risk: func(nodes string) project.Risk {
			cause := fmt.Sprintf("service %s would lose the project's files at %s, because %s takes their place and has no files on %s", service, target, source, nodes)
			return project.Risk{Name: source, Cause: cause, Fix: "Copy the files there first, or bind them by their path in the project"}
		},
	}
}

// HidingUpload refuses to upload a bind that tasks have had as a path of formerNodes, while those have other files there.
func HidingUpload(b project.Bind, local project.LocalFiles, formerNodes []*store.Node) *PathCheck {
	return &PathCheck{
		code:        project.RiskHidingUpload,
		Source:      b.Source,
		FormerNodes: formerNodes,
		needsProof:  true,
		IsAtRisk: func(node NodePaths) (bool, error) {
			there, err := node.Inspect(b.Source, local.Samples)
			return there.GetHasFiles() && !there.GetHasSamples(), err
		},
		risk: func(nodes string) project.Risk {
			return project.Risk{
				Name:  b.Path,
				Cause: fmt.Sprintf("%s would be uploaded, which hides from tasks what is in %s on %s", b.Path, b.Source, nodes),
				Fix:   "To upload it, set " + BindSetting(b, project.BindFiles) + ". To keep the node's files, set " + BindSetting(b, project.BindNode),
			}
		},
	}
}
