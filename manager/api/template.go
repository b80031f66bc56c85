package api

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"text/template"
	"text/template/parse"
)

// MaxExpanded bounds what a template may become, and what its functions may give all in all.
const MaxExpanded = 1 << 20

// MaxExpandedSpec bounds what the templates of one spec may become together. No kernel starts a program with so large an environment.
const MaxExpandedSpec = 8 << 20

const (
	maxLogTag = 4 << 10
	// maxWidth is the widest field of printf.
	maxWidth = 99
)

// ExpandTemplate fills in a template that a user wrote. Managers check templates with it and nodes expand them, so both know the same
// language: conditions, comparisons, print, printf with fixed widths, join, and the functions given. Loops, variables and templates within
// templates, which make much out of little, are refused.
func ExpandTemplate(text string, values map[string]any, funcs map[string]func(name string) (string, error)) (string, error) {
	return expandTemplate(text, values, funcs, append(slices.Clone(commonFunctions), "join"))
}

// ExpandLogTag fills in the log option tag. A tag is short, so it may also have variables, with, a loop over the container's labels, and
// the other functions of text/template.
func ExpandLogTag(text string, values map[string]any) (string, error) {
	if len(text) > maxLogTag && strings.Contains(text, "{{") {
		return "", fmt.Errorf("it is longer than %d bytes", maxLogTag)
	}
	return expandTemplate(text, values, nil, slices.Concat(commonFunctions, []string{"slice", "println", "html", "js", "urlquery", "$", "with", "range"}))
}

// commonFunctions are those that every kind of template may use.
var commonFunctions = []string{"and", "or", "not", "eq", "ne", "lt", "le", "gt", "ge", "len", "index", "print", "printf"}

func expandTemplate(text string, values map[string]any, funcs map[string]func(name string) (string, error), allowed []string) (string, error) {
	if !strings.Contains(text, "{{") {
		return text, nil
	}
	b := &templateBudget{left: MaxExpanded}
	known := template.FuncMap{ // instead of the ones built in: nested, they would double what they are given each time
		"join":  b.join,
		"print": b.bound(fmt.Sprint), "println": b.bound(fmt.Sprintln),
		"html": b.bound(template.HTMLEscaper), "js": b.bound(template.JSEscaper), "urlquery": b.bound(template.URLQueryEscaper),
		"printf": func(format string, args ...any) (string, error) {
			return b.bound(func(args ...any) string { return fmt.Sprintf(format, args...) })(args...)
		},
	}
	for name, f := range funcs {
		known[name] = func(arg string) (string, error) { return b.charge(f(arg)) }
		allowed = append(allowed, name)
	}
	t, err := template.New("").Option("missingkey=error").Funcs(known).Parse(text)
	if err != nil {
		return "", errors.New(clipTemplate(err.Error()))
	}
	if err := plainTemplate(allowed, t.Root); err != nil {
		return "", err
	}
	out := boundedText{left: MaxExpanded}
	if err := t.Execute(&out, values); err != nil {
		return "", errors.New(clipTemplate(err.Error()))
	}
	return out.String(), nil
}

// templateBudget is what a template's functions may still give.
type templateBudget struct{ left int }

func (b *templateBudget) charge(s string, err error) (string, error) {
	if err != nil {
		return "", err
	}
	if b.left -= len(s); b.left < 0 {
		return "", errBudget
	}
	return s, nil
}

var errBudget = fmt.Errorf("its functions give more than %d bytes", MaxExpanded)

// join works the length out first: it grows with the square of the template.
func (b *templateBudget) join(separator string, parts ...string) (string, error) {
	length := len(separator) * (len(parts) - 1)
	for _, part := range parts {
		length += len(part)
	}
	if length > b.left {
		return "", errBudget
	}
	return b.charge(strings.Join(parts, separator), nil)
}

// bound has a function refuse large operands before it prints them: a short name can stand for a long label, any number of times.
func (b *templateBudget) bound(format func(...any) string) func(...any) (string, error) {
	return func(args ...any) (string, error) {
		size := 0
		for _, arg := range args {
			size += operandSize(arg)
			if size > MaxExpanded {
				return "", errBudget
			}
		}
		return b.charge(format(args...), nil)
	}
}

// operandSize is about the length of a printed value. printf pads each key and value of a map to its width.
func operandSize(v any) (size int) {
	switch v := v.(type) {
	case string:
		return len(v)
	case map[string]string:
		for key, value := range v {
			size += len(key) + len(value) + 2*maxWidth
		}
	case map[string]any:
		for _, value := range v {
			size += operandSize(value) + 2*maxWidth
		}
	}
	return size
}

// boundedText takes what is written to it, up to a bound.
type boundedText struct {
	strings.Builder
	left int
}

func (b *boundedText) Write(p []byte) (int, error) {
	if b.left -= len(p); b.left < 0 {
		return 0, fmt.Errorf("it becomes longer than %d bytes", MaxExpanded)
	}
	return b.Builder.Write(p)
}

// plainTemplate refuses what could keep a manager or a node busy, or make much out of little: loops, calls of other templates, variables, functions
// that repeat what they are given. allowed has the names of functions, and "$", "with" and "range" where those are possible.
func plainTemplate(allowed []string, n parse.Node) error {
	switch n := n.(type) {
	case *parse.ListNode:
		for _, c := range n.Nodes {
			if err := plainTemplate(allowed, c); err != nil {
				return err
			}
		}
	case *parse.ActionNode:
		return plainPipe(allowed, n.Pipe)
	case *parse.IfNode:
		return plainBranch(allowed, &n.BranchNode)
	case *parse.WithNode:
		if !slices.Contains(allowed, "with") {
			return errImpossible(n)
		}
		return plainBranch(allowed, &n.BranchNode)
	case *parse.RangeNode:
		if !slices.Contains(allowed, "range") || len(n.Pipe.Cmds) != 1 || n.Pipe.Cmds[0].String() != ".ContainerLabels" {
			return errImpossible(n)
		}
		return plainBranch(slices.DeleteFunc(slices.Clone(allowed), func(word string) bool { return word == "range" }), &n.BranchNode)
	case *parse.TextNode, *parse.CommentNode, *parse.BreakNode, *parse.ContinueNode:
	default:
		return errImpossible(n)
	}
	return nil
}

func errImpossible(n parse.Node) error {
	return fmt.Errorf("%s is not possible here", clipTemplate(n.String()))
}

func plainBranch(allowed []string, n *parse.BranchNode) error {
	if err := plainPipe(allowed, n.Pipe); err != nil {
		return err
	}
	if n.ElseList != nil {
		if err := plainTemplate(allowed, n.ElseList); err != nil {
			return err
		}
	}
	return plainTemplate(allowed, n.List)
}

func plainPipe(allowed []string, p *parse.PipeNode) error {
	if len(p.Decl) > 0 && !slices.Contains(allowed, "$") {
		return fmt.Errorf("variables are not possible here")
	}
	for n, c := range p.Cmds {
		operands := c.Args
		if n > 0 { // what stands before | is the last operand
			operands = slices.Concat(operands, p.Cmds[n-1].Args[:1])
		}
		numberSlots(operands)
		for i, arg := range c.Args {
			chain, isChain := arg.(*parse.ChainNode)
			if isChain { // (PIPELINE).Field
				arg = chain.Node
			}
			switch arg := arg.(type) {
			case *parse.PipeNode:
				if err := plainPipe(allowed, arg); err != nil {
					return err
				}
			case *parse.IdentifierNode:
				if !slices.Contains(allowed, arg.Ident) {
					return fmt.Errorf("the function %s is not possible here", arg.Ident)
				}
				if arg.Ident == "printf" && !plainFormat(c.Args[i+1:]) {
					return fmt.Errorf("printf wants a format in quotes, widths below 100, and no [n] or *")
				}
			}
		}
	}
	return nil
}

var wideFormat = regexp.MustCompile(`%[^a-zA-Z%]*([0-9]{3}|[*\[])`)

func plainFormat(args []parse.Node) bool {
	if len(args) == 0 {
		return false
	}
	format, ok := args[0].(*parse.StringNode)
	return ok && !wideFormat.MatchString(format.Text)
}

// clipTemplate keeps an error short. One of text/template quotes the template in its middle, and has the cause at its end.
func clipTemplate(s string) string {
	const kept = 150
	if len(s) > 2*kept {
		return strings.ToValidUTF8(s[:kept]+"..."+s[len(s)-kept:], "")
	}
	return s
}
