package access

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"net/http"
)

// maxObject bounds one object of an answer, which may come from another node.
const maxObject = 16 << 20

// Object is a JSON object of an answer.
type Object = map[string]any

// Filter reports whether the user sees an object, and removes from it what the user does not.
type Filter func(Object) bool

// Serve passes a handler's answer through the filter, an object at a time: one object, an array, or a stream. Errors pass unchanged.
func (f Filter) Serve(w http.ResponseWriter, handle func(http.ResponseWriter)) {
	if f == nil {
		handle(w)
		return
	}
	fw := &filterWriter{ResponseWriter: w, filter: f}
	defer func() {
		if fw.pipe == nil {
			return
		}
		fw.pipe.Close()
		if <-fw.done != nil {
			panic(http.ErrAbortHandler) // the client must see that the answer is not whole
		}
	}()
	handle(fw)
}

// filterWriter sends what a handler writes through the filter. It must not get an Unwrap method, or a handler could write past it.
type filterWriter struct {
	http.ResponseWriter
	filter Filter
	began  bool
	pipe   *io.PipeWriter // to the filter; nil for an error
	done   chan error
}

func (w *filterWriter) WriteHeader(code int) {
	if w.began {
		return
	}
	w.began = true
	w.Header().Del("Content-Length")
	w.ResponseWriter.WriteHeader(code)
	if code >= http.StatusBadRequest {
		return
	}
	in, pipe := io.Pipe()
	w.pipe, w.done = pipe, make(chan error, 1)
	go func() {
		err := w.filter.copy(w.ResponseWriter, in)
		in.CloseWithError(err)
		w.done <- err
	}()
}

func (w *filterWriter) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if w.pipe != nil {
		return w.pipe.Write(p)
	}
	return w.ResponseWriter.Write(p)
}

// Flush has nothing to do: the filter flushes after each object of a stream.
func (w *filterWriter) Flush() {}

func (f Filter) copy(w http.ResponseWriter, from io.Reader) error {
	flush := http.NewResponseController(w).Flush
	if err := flush(); err != nil {
		return err
	}
	limit := &io.LimitedReader{R: from, N: maxObject}
	in := bufio.NewReader(limit)
	dec, enc := json.NewDecoder(in), json.NewEncoder(w)
	dec.UseNumber()
	enc.SetEscapeHTML(false)
	first, _ := in.Peek(1)
	array := string(first) == "["
	if array {
		_, _ = dec.Token()
		_, _ = io.WriteString(w, "[") // a later write reports the error
	}
	shown := 0
	// The limit is renewed after each object, because a stream may go on for ever.
	for ; dec.More(); limit.N = maxObject {
		var o Object
		if err := dec.Decode(&o); err != nil {
			return err
		}
		if !f(o) {
			continue
		}
		shown++
		if array && shown > 1 {
			_, _ = io.WriteString(w, ",")
		}
		err := enc.Encode(o)
		if err == nil && !array {
			err = flush()
		}
		if err != nil {
			return err
		}
	}
	if !array {
		return nil
	}
	if _, err := dec.Token(); err != nil {
		return err
	}
	_, rest := io.Copy(io.Discard, in)
	_, err := io.WriteString(w, "]\n")
	return errors.Join(rest, err)
}
