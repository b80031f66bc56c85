package variables

import (
	"fmt"
	"regexp"
	"strings"
)

// This file reads the syntax of variables in Compose files. Managers link no Compose loader, and no loader says where in a text a variable stands.

// Reference is a variable in a text.
type Reference struct {
	Name string
	// Operator is what follows the name, such as ":-". It is empty in ${NAME} and $NAME.
	Operator string
}

// HasDefault reports whether the text says what stands there without the variable.
func (r Reference) HasDefault() bool { return strings.ContainsAny(r.Operator, "-+") }

// part is a reference with what follows its operator, or without a name plain text.
type part struct {
	Reference
	text string
}

var (
	namePattern   = regexp.MustCompile(`^[_a-zA-Z]\w*`)
	bracedPattern = regexp.MustCompile(`(?s)^\{([_a-zA-Z]\w*)(?:(:?[-+?])(.*))?\}$`)
)

// parse takes what is malformed as plain text. The loader refuses such files.
func parse(text string) (parts []part) {
	for {
		before, rest, found := strings.Cut(text, "$")
		if before != "" {
			parts = append(parts, part{text: before})
		}
		if !found {
			return parts
		}
		if name := namePattern.FindString(rest); name != "" {
			parts = append(parts, part{Reference: Reference{Name: name}})
			text = rest[len(name):]
		} else if m := bracedPattern.FindStringSubmatch(leadingBraces(rest)); m != nil {
			parts = append(parts, part{Reference{m[1], m[2]}, m[3]})
			text = rest[len(m[0]):]
		} else {
			parts = append(parts, part{text: "$"})
			text = strings.TrimPrefix(rest, "$")
		}
	}
}

// maxDepth bounds the nesting of braces, and with it the work for a text.
const maxDepth = 16

// leadingBraces returns the pair of braces that a text begins with, and what is in it.
func leadingBraces(text string) string {
	depth := 0
	for i := 0; i < len(text) && text[0] == '{' && depth <= maxDepth; i++ {
		switch text[i] {
		case '{':
			depth++
		case '}':
			depth--
		}
		if depth == 0 {
			return text[:i+1]
		}
	}
	return ""
}

// References lists the variables in texts, also those in defaults.
func References(texts ...string) (list []Reference) {
	for _, text := range texts {
		for _, p := range parse(text) {
			list = append(list, p.references()...)
		}
	}
	return list
}

func (p part) references() []Reference {
	if p.Name == "" {
		return nil
	}
	return append([]Reference{p.Reference}, References(p.text)...)
}

// maxRendered is more than a spec or a config may have. A short text can name a long value many times.
const maxRendered = 1 << 20

// Render replaces the variables in a text as docker compose does.
func Render(text string, values map[string]string) (string, error) {
	return render(parse(text), values)
}

func render(parts []part, values map[string]string) (string, error) {
	var result strings.Builder
	for _, p := range parts {
		text, err := p.render(values)
		if err != nil {
			return "", err
		}
		result.WriteString(text)
		if result.Len() > maxRendered {
			return "", fmt.Errorf("with its variables it has more than %d bytes", maxRendered)
		}
	}
	return result.String(), nil
}

func (p part) render(values map[string]string) (string, error) {
	value, present := values[p.Name]
	operator, emptyIsAbsent := strings.CutPrefix(p.Operator, ":")
	if emptyIsAbsent && value == "" {
		present = false
	}
	switch {
	case p.Name == "":
		return p.text, nil
	case operator == "-" && !present, operator == "+" && present:
		return Render(p.text, values)
	case operator == "?" && !present:
		return "", fmt.Errorf("the Compose file requires a value for %s", p.Name)
	}
	return value, nil
}
