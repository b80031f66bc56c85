package daemon

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/spf13/pflag"

	"skein/runtime/textfile"
)

// configKey is a value of the config file.
type configKey struct {
	value any
	where string // "config file PATH:LINE"
}

// readConfig reads the file, which need not be there unless it was asked for.
func readConfig(f *pflag.FlagSet, file string, given bool) (map[string]configKey, error) {
	b, err := textfile.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) && !given {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("config file: %w", err)
	}
	where := func(offset int64) string {
		return fmt.Sprintf("config file %s:%d", file, 1+bytes.Count(bytes.TrimRight(b[:offset], " \t\r\n"), []byte("\n")))
	}
	var values map[string]any
	if err := json.Unmarshal(b, &values); err != nil {
		var offset int64
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			offset = syntax.Offset
		}
		return nil, fmt.Errorf("%s: %w: it must be one JSON object whose keys are flag names, without comments", where(offset), err)
	}
	keys, dec := map[string]configKey{}, json.NewDecoder(bytes.NewReader(b))
	for _, _ = dec.Token(); dec.More(); _ = dec.Decode(new(json.RawMessage)) { // only for the lines: the text is valid
		token, _ := dec.Token()
		name, _ := token.(string)
		keys[name] = configKey{values[name], where(dec.InputOffset())}
	}
	if options, ok := values["log-opts"].(map[string]any); ok { // as in docker's file
		var list []any
		for _, k := range slices.Sorted(maps.Keys(options)) {
			list = append(list, fmt.Sprintf("%s=%v", k, options[k]))
		}
		keys["log-opt"] = configKey{list, keys["log-opts"].where}
		delete(keys, "log-opts")
	}
	for _, name := range slices.Sorted(maps.Keys(keys)) {
		if f.Lookup(name) == nil || name == "help" || name == "config" {
			return nil, fmt.Errorf("%s: unknown key %q: see `skein daemon --help` for the names", keys[name].where, name)
		}
	}
	return keys, nil
}

// noteWhere is the annotation of a flag whose value is from the config file.
const noteWhere = "where"

// badFlag stands in an error for the flag whose value is wrong.
type badFlag string

func (b badFlag) Error() string { return "--" + string(b) }

// withLine adds the line of the config file to an error about a flag that was set there.
func withLine(f *pflag.FlagSet, err error) error {
	f.VisitAll(func(fl *pflag.Flag) {
		if where := fl.Annotations[noteWhere]; where != nil && errors.Is(err, badFlag(fl.Name)) {
			err = fmt.Errorf("%s: %w", where[0], err)
		}
	})
	return err
}
