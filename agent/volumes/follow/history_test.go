package follow

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// history deploys images, rolls back, writes and crashes at random.
type history struct {
	*node
	random  *rand.Rand
	isNamed bool
	images  []string
	written []string // each is the content of one write
	events  []string
}

var namesInHistories = []string{"a", "b", "c", "d"}

func (h *history) newImage() string {
	items := []string{fmt.Sprintf("index=%d", len(h.images))}
	for _, name := range namesInHistories {
		shapes := []string{"", name + "=same", name + "=%d", name + "/x=%d", name + "/%d=1", name + "->index"}
		items = append(items, strings.ReplaceAll(shapes[h.random.IntN(len(shapes))], "%d", fmt.Sprint(len(h.images))))
	}

	image := strings.Join(items, " ")
	h.images = append(h.images, image)
	return image
}

func (h *history) someTask() string {
	images := slices.Sorted(maps.Keys(h.running))
	return images[h.random.IntN(len(images))]
}

// write appends, so that no write of a task undoes an earlier one.
func (h *history) write() {
	names := append([]string{"index", "a/x", "b/x", "up/new"}, namesInHistories...)
	root, name := h.running[h.someTask()], names[h.random.IntN(len(names))]
	_ = root.MkdirAll(path.Dir(name), 0o755)
	file, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return // The name is of another kind in this image.
	}
	defer file.Close()

	content := fmt.Sprintf("<%d>", len(h.written))
	_, err = file.WriteString(content)
	h.must(err)
	h.written = append(h.written, content)
	h.events = append(h.events, "write "+content+" to "+name)
}

func (h *history) start(image string) {
	h.settle()
	var err error
	switch {
	case h.Origin().Image == image:
	case h.isNamed:
		err = h.Update(Origin{Image: image}, h.image(image))
	default:
		err = h.Replace(Origin{Image: image}, h.image(image), false)
	}
	if len(h.written) == 0 || !errors.Is(err, ErrStays) {
		h.must(err)
	}

	has := strings.Fields(treeOf(h.run(image).FS()))
	for item := range strings.FieldsSeq(image) {
		if len(h.written) == 0 && !slices.Contains(has, item) {
			h.Fatalf("the task lacks %s, and has %q", item, has)
		}
	}
	h.settle()
}

func (h *history) step() {
	// Something may happen in the middle of the step: a write, a crash, or one shortly after the other.
	writeAt, crashAt, steps := h.random.IntN(200), h.random.IntN(40), 0
	if h.random.IntN(8) == 0 {
		writeAt = h.random.IntN(15)
		crashAt = writeAt + h.random.IntN(4)
	}
	afterStep = func() {
		if steps == writeAt {
			h.write()
		}
		if steps == crashAt {
			h.events = append(h.events, fmt.Sprint("crash at step ", steps))
			crash()
		}
		steps++
	}

	h.survive(func() {
		switch choice := h.random.IntN(20); {
		case choice == 0:
			h.write()
		case choice < 9 && len(h.running) > 1:
			image := h.someTask()
			h.events = append(h.events, "end "+image)
			h.end(image)
		case choice < 13:
			image := h.images[h.random.IntN(len(h.images))]
			h.events = append(h.events, "roll back to "+image)
			h.start(image)
		default:
			image := h.newImage()
			h.events = append(h.events, "deploy "+image)
			h.start(image)
		}
	})
}

func TestNoWriteIsLostInRandomHistories(t *testing.T) {
	for seed := range uint64(80) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			h := &history{node: newNode(t), random: rand.New(rand.NewPCG(seed, 0)), isNamed: seed%2 == 0}
			defer func() { t.Log(strings.Join(h.events, "\n")) }()
			first := h.newImage()
			if h.isNamed {
				h.fillNamed(first)
			} else {
				h.fillAnonymous(first)
			}
			h.run(first)

			for range 12 {
				h.step()
			}
			clear(h.running)
			h.settle()

			visible := treeOf(h.files()) + strings.Join(h.spares(), " ")
			for _, content := range h.written {
				if !strings.Contains(visible, content) {
					t.Errorf("%s is lost: %s", content, visible)
				}
			}
			if h.HasLeftovers() || len(h.written) == 0 && len(h.spares()) > 0 {
				t.Errorf("leftovers: %v; spares: %q", h.HasLeftovers(), h.spares())
			}
		})
	}
}
