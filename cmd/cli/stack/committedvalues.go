package stack

import (
	"context"
	"strings"

	"skein/cmd/cli/stackfile"
)

// This file says whether a value is in the checkout's commit. Such a value is the project's default, and no secret of one stack.

// committedFiles parses each env file of the commit once.
type committedFiles struct {
	git    *checkouts
	dir    string // of the project
	byPath map[string]committedEnvFile
}

type committedEnvFile struct {
	values  map[string]string
	failure error
}

// hasValue reports whether an env file has a value in the commit too. A line that takes its value from the shell has none there.
func (c *committedFiles) hasValue(ctx context.Context, path, name, value string) (bool, error) {
	file, isRead := c.byPath[path]
	if !isRead {
		var text string
		text, file.failure = c.git.committedText(ctx, c.dir, path)
		file.values = map[string]string{}
		_ = stackfile.ParseEnv(strings.NewReader(text), path, file.values, nil) // A version that does not parse has no values.

		if c.byPath == nil {
			c.byPath = map[string]committedEnvFile{}
		}
		c.byPath[path] = file
	}

	committed, hasName := file.values[name]
	return hasName && committed == value, file.failure
}

func (c *committedFiles) anyHasValue(ctx context.Context, paths []string, name, value string) (bool, error) {
	for _, path := range paths {
		if isCommitted, err := c.hasValue(ctx, path, name, value); isCommitted || err != nil {
			return isCommitted, err
		}
	}
	return false, nil
}

// hasContent takes a file about which Git fails for an uncommitted one. Only the managers know whether the answer matters.
func (c *committedFiles) hasContent(ctx context.Context, path string, content []byte) bool {
	text, _ := c.git.committedText(ctx, c.dir, path)
	return text != "" && text == string(content)
}
