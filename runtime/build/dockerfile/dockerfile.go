// Package dockerfile reads from a Dockerfile which images its build needs, so that a client can make those first,
// and which files it copies by name.
package dockerfile

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/moby/buildkit/frontend/dockerfile/shell"
)

// Images returns what FROM, COPY --from and RUN --mount name besides stages, in the target stage and those that it needs. Without a target that
// is the last stage. A Dockerfile that cannot be read has none: its build says why.
func Images(text []byte, args map[string]string, target string) (images []string) {
	tree, err := parser.Parse(bytes.NewReader(text))
	if err != nil {
		return nil
	}
	stages, declared, err := instructions.Parse(tree.AST, nil)
	if err != nil {
		return nil
	}
	expand := expander(shell.NewLex(tree.EscapeToken), declared, args)
	seen := map[int]bool{}
	var visit func(stage int)
	need := func(name string, among []instructions.Stage) {
		if i := stageIndex(among, name); i >= 0 {
			visit(i)
		} else if name != "" && name != "scratch" && !slices.Contains(images, name) {
			images = append(images, name)
		}
	}
	visit = func(i int) {
		if i < 0 || i >= len(stages) || seen[i] {
			return
		}
		seen[i] = true
		need(expand(stages[i].BaseName), stages[:i])
		for _, name := range sources(stages[i]) {
			if n, err := strconv.Atoi(name); err == nil {
				visit(n)
			} else {
				need(name, stages)
			}
		}
	}
	if target == "" {
		visit(len(stages) - 1)
	}
	visit(stageIndex(stages, target))
	return images
}

func stageIndex(stages []instructions.Stage, name string) int {
	return slices.IndexFunc(stages, func(s instructions.Stage) bool { return name != "" && strings.EqualFold(s.Name, name) })
}

// expander fills in the arguments that are declared before the first FROM.
func expander(lex *shell.Lex, declared []instructions.ArgCommand, args map[string]string) func(string) string {
	var env []string
	expand := func(word string) string {
		word, _, _ = lex.ProcessWord(word, shell.EnvsFromSlice(env)) // the build reports a wrong one
		return word
	}
	for _, command := range declared {
		for _, arg := range command.Args {
			if value, given := args[arg.Key]; given {
				env = append(env, arg.Key+"="+value)
			} else if arg.Value != nil {
				env = append(env, arg.Key+"="+expand(*arg.Value))
			}
		}
	}
	return expand
}

// sources are the stages and images from which the steps of a stage take files.
func sources(stage instructions.Stage) (names []string) {
	for _, step := range stage.Commands {
		switch step := step.(type) {
		case *instructions.CopyCommand:
			names = append(names, step.From)
		case *instructions.RunCommand:
			for _, m := range instructions.GetMounts(step) {
				names = append(names, m.From)
			}
		}
	}
	return names
}
