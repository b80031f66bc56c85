package dockerfile

import (
	"bytes"
	"path"
	"slices"

	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/moby/buildkit/frontend/dockerfile/shell"
)

// Copy is one source of a COPY or ADD.
type Copy struct {
	From   string // a stage, an image or a further context; "" for the build's context
	Source string // without a leading slash or "./"
}

// FinalCopies returns what the target stage copies, and the stages that it continues with FROM. Without a target that is the last stage.
// A Dockerfile that cannot be read copies nothing: its build says why.
func FinalCopies(text []byte, args map[string]string, target string) (copies []Copy) {
	tree, err := parser.Parse(bytes.NewReader(text))
	if err != nil {
		return nil
	}
	stages, declared, err := instructions.Parse(tree.AST, nil)
	if err != nil {
		return nil
	}

	lex := shell.NewLex(tree.EscapeToken)
	expand := expander(lex, declared, args)
	i := len(stages) - 1
	if target != "" {
		i = stageIndex(stages, target)
	}
	for i >= 0 {
		copies = append(copies, copiesOf(stages[i], lex, slices.Clone(declared), args)...)
		i = stageIndex(stages[:i], expand(stages[i].BaseName))
	}
	return copies
}

func copiesOf(stage instructions.Stage, lex *shell.Lex, declared []instructions.ArgCommand, args map[string]string) (copies []Copy) {
	add := func(from string, sources []string) {
		expand := expander(lex, declared, args)
		for _, source := range sources {
			copies = append(copies, Copy{From: from, Source: path.Clean("/" + expand(source))[1:]})
		}
	}

	for _, step := range stage.Commands {
		switch step := step.(type) {
		case *instructions.ArgCommand:
			declared = append(declared, *step)
		case *instructions.CopyCommand:
			add(step.From, step.SourcePaths)
		case *instructions.AddCommand:
			add("", step.SourcePaths)
		}
	}
	return copies
}
