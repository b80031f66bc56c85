package control

import (
	"bytes"
	"cmp"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"math"
	"net/netip"
	"reflect"
	"strings"
	"unicode/utf8"

	"github.com/containerd/errdefs"

	"skein/manager/api/printable"
)

// maxElements bounds an array or map of a spec: an element of three bytes may be a large struct in memory.
const maxElements = 10_000

// strictOptions refuse unknown fields. Names that are given twice and values of another type are refused by default.
var strictOptions = json.JoinOptions(
	json.RejectUnknownMembers(true),

	// Docker's Python library writes some names in small letters. "Task_Template" is still unknown.
	json.MatchCaseInsensitiveNames(true),
	jsonv1.MatchCaseSensitiveDelimiter(true),

	// As with Docker, a duration is a number of nanoseconds, and base64 may have line breaks.
	jsonv1.FormatDurationAsNano(true),
	jsonv1.ParseBytesWithLooseRFC4648(true),

	// scan refuses broken text, and can say what is wrong with it.
	jsontext.AllowInvalidUTF8(true),
)

// These types are text in JSON.
var (
	bytesType   = reflect.TypeFor[[]byte]()
	addressType = reflect.TypeFor[netip.Addr]()
	subnetType  = reflect.TypeFor[netip.Prefix]()
)

// strict is JSON that a client sent, with the type that it is to become.
type strict struct {
	root at
	data []byte
	typ  reflect.Type
}

// unmarshalStrict decodes one JSON object. Its error names the first fault, with the path of the field.
func unmarshalStrict(root at, data []byte, into any) error {
	if !utf8.Valid(data) {
		return root.bad(nil, "the JSON is not valid UTF-8 at byte %d", invalidUTF8(data))
	}
	s := strict{root: root, data: data, typ: reflect.TypeOf(into)}

	// Decode only what comes before a refused token. So an overlong list takes no memory, and an earlier fault is still found.
	end, refusal := s.scan()
	dec := jsontext.NewDecoder(bytes.NewBuffer(data[:end]), strictOptions)
	if err := json.UnmarshalDecode(dec, into); err != nil {
		return s.explain(err, refusal)
	}

	if _, err := dec.ReadToken(); !errors.Is(err, io.EOF) {
		return root.bad(nil, "there is more after the JSON object: want one object and nothing behind it")
	}
	return nil
}

func invalidUTF8(data []byte) int {
	for i := 0; i < len(data); {
		r, n := utf8.DecodeRune(data[i:])
		if r == utf8.RuneError && n == 1 {
			return i
		}
		i += n
	}
	return len(data)
}

// scan applies the rules for which the decoder has no option. It returns where the first refused token begins, or else the length
// of the data. Errors of syntax are left to the decoder, which stops at the same byte.
func (s strict) scan() (end int, refusal error) {
	dec := jsontext.NewDecoder(bytes.NewBuffer(s.data), jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true))
	for {
		start := int(dec.InputOffset())
		container, count := dec.StackIndex(dec.StackDepth()) // In an object, names and values both count.
		tok, err := dec.ReadToken()
		if err != nil {
			return len(s.data), nil
		}

		isName := container == '{' && count%2 == 0 && tok.Kind() == '"'
		switch {
		case start == 0 && tok.Kind() == 'n':
			return start, s.root.bad(nil, "want a JSON object, not null")
		case container == '[' && count == maxElements && tok.Kind() != ']':
			return start, s.locate(dec.StackPointer().Parent()).invalid("", "more than %d elements", maxElements)
		case isName && count == 2*maxElements:
			return start, s.locate(dec.StackPointer().Parent()).invalid("", "more than %d names", maxElements)
		}

		if fault := faultOfText(tok, s.data[start:dec.InputOffset()]); fault != "" {
			pointer := dec.StackPointer()
			if isName {
				pointer = pointer.Parent()
			}
			return start, s.locate(pointer).bad(tok.String(), "%s", fault)
		}
		if dec.StackDepth() == 0 {
			return len(s.data), nil
		}
	}
}

// faultOfText says what is wrong with a token that was written as raw, or returns "". Both faults need an escape such as \ud800.
func faultOfText(tok jsontext.Token, raw []byte) string {
	if !bytes.Contains(raw, []byte(`\u`)) {
		return ""
	}
	switch text := tok.String(); {
	case strings.ContainsRune(text, utf8.RuneError) && !bytes.ContainsRune(raw, utf8.RuneError):
		return "the text is not valid Unicode: half of a surrogate pair"
	case strings.Contains(text, "\x00"):
		return "the text has a NUL byte in it: take it out"
	}
	return ""
}

// explain words an error of the decoder. If scan has refused a token, the decoder's input ended there.
func (s strict) explain(err, refusal error) error {
	if mismatch, ok := errors.AsType[*json.SemanticError](err); ok {
		return s.explainMismatch(mismatch)
	}
	syntax, ok := errors.AsType[*jsontext.SyntacticError](err)
	if !ok { // There is no token at all.
		syntax = &jsontext.SyntacticError{Err: io.ErrUnexpectedEOF}
	}

	l := s.locate(syntax.JSONPointer)
	switch {
	case l.isTooDeep: // The decoder reads all of "Name": [[[… before it sees that this is no text.
		return l.invalid("", "want %s", wanted(l.typ))
	case errors.Is(syntax, io.ErrUnexpectedEOF):
		return cmp.Or(refusal, s.root.bad(nil, "the JSON ends too early"))
	case !errors.Is(syntax, jsontext.ErrDuplicateName):
		return s.root.bad(nil, "not valid JSON: %s (at byte %d)", syntax.Err, syntax.ByteOffset)
	case s.locate(syntax.JSONPointer.Parent()).typ.Kind() == reflect.Map:
		return l.invalid("", "the name is given twice: give it once")
	}
	return l.invalid("", "the field is given twice: give it once")
}

// explainMismatch words the error for valid JSON that does not fit the type.
func (s strict) explainMismatch(err *json.SemanticError) error {
	l := s.locate(err.JSONPointer)
	if errors.Is(err, json.ErrUnknownName) {
		return l.invalid("", "unknown field %q: this version of Skein does not know it; take it out", clip(err.JSONPointer.LastToken()))
	}

	tok, _ := jsontext.NewDecoder(bytes.NewBuffer(s.data[err.ByteOffset:]), strictOptions).ReadToken()
	have, want := clip(tok.String()), wanted(l.typ)
	switch kind := tok.Kind(); {
	case kind == '{':
		have = "an object"
	case kind == '[':
		have = "an array"
	case kind == '"' && l.typ == bytesType: // They may be secret, so say how many there are, and not which.
		return l.invalid(fmt.Sprintf(" (%d bytes)", len(tok.String())), "not base64 in the standard alphabet with padding: %s", err.Err)
	case kind == '"' && l.typ == addressType:
		return l.bad(tok.String(), "want an IP address: %s", err.Err)
	case kind == '"' && l.typ == subnetType:
		return l.bad(tok.String(), "want a subnet such as 10.1.0.0/16: %s", err.Err)
	case kind == '"':
		have = shorten(tok.String())
	case kind == '0' && reflect.Zero(l.typ).CanFloat():
		want = fmt.Sprintf("a number of at most %d bits", l.typ.Bits())
	}
	return l.invalid(" = "+have, "want %s", want)
}

// wanted describes the JSON that a type takes.
func wanted(t reflect.Type) string {
	switch zero := reflect.Zero(t); {
	case t.Kind() == reflect.String, t == addressType, t == subnetType:
		return "text"
	case t == bytesType:
		return "base64 text"
	case t.Kind() == reflect.Bool:
		return "true or false"
	case t.Kind() == reflect.Slice:
		return "an array"
	case zero.CanInt():
		return fmt.Sprintf("a whole number from %d to %d", int64(math.MinInt64)>>(64-t.Bits()), int64(math.MaxInt64)>>(64-t.Bits()))
	case zero.CanUint():
		return fmt.Sprintf("a whole number from 0 to %d", uint64(math.MaxUint64)>>(64-t.Bits()))
	case zero.CanFloat():
		return "a number"
	}
	return "an object"
}

// location is where a JSON pointer leads in a type.
type location struct {
	at
	typ       reflect.Type
	isTooDeep bool // The pointer goes on into a value that has no parts, such as a text.
}

func (l location) invalid(value, format string, args ...any) error {
	return l.refuse(errdefs.ErrInvalidArgument, value, fmt.Sprintf(format, args...))
}

// locate turns a pointer such as /tasktemplate/Networks/0/DriverOpts/a into the path TaskTemplate.Networks[0].DriverOpts["a"].
func (s strict) locate(pointer jsontext.Pointer) location {
	l := location{at: s.root, typ: s.typ.Elem()}
	for step := range pointer.Tokens() {
		switch kind := l.typ.Kind(); {
		case kind == reflect.Map:
			l.at, l.typ = l.key(step), l.typ.Elem()
		case kind == reflect.Slice && l.typ != bytesType:
			l.path, l.typ = l.path+"["+clip(step)+"]", l.typ.Elem()
		case kind == reflect.Struct && l.typ != addressType && l.typ != subnetType:
			name, typ := fieldOf(l.typ, step)
			l.at, l.typ = l.field(name), typ
		default:
			l.isTooDeep = true
			return l
		}

		for l.typ.Kind() == reflect.Pointer {
			l.typ = l.typ.Elem()
		}
	}
	return l
}

// fieldOf returns a field's name as the struct spells it, and its type. An unknown field counts as text, so a path ends there.
func fieldOf(t reflect.Type, name string) (string, reflect.Type) {
	for _, f := range reflect.VisibleFields(t) {
		tag, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		isInlined := f.Anonymous && tag == ""
		if spelled := cmp.Or(tag, f.Name); f.IsExported() && !isInlined && strings.EqualFold(spelled, name) {
			return spelled, f.Type
		}
	}
	return clip(name), reflect.TypeFor[string]()
}

func clip(s string) string { return printable.Cut(s, shownBytes) }
