package registry

import (
	"context"
	"net/http"
	"strconv"
)

type answerKey struct{}

// Warn adds a warning to the answer to a push, in the header that the distribution specification has for it. Config.Changed calls it with its
// context, before it returns.
func Warn(ctx context.Context, text string) {
	header, ok := ctx.Value(answerKey{}).(http.Header)
	if ok {
		header.Add("Warning", "299 - "+strconv.QuoteToASCII(text))
	}
}
