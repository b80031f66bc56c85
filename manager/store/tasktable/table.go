package tasktable

import (
	"math/bits"
	"slices"

	"skein/manager/api"
)

// A task is a row of fixed size without pointers, plus a few bytes aside for what varies: what it waits for, holds, and was said of it
// (see side.go). Rows live in pages; a snapshot takes the list of pages, and a page is copied when it is written for the first time
// after that. Services and nodes are numbers of this process's own; nothing here but the tasks themselves is replicated.

// Row names a task in its table until the task is removed; 0 is none.
type Row uint32

// pageRows is chosen so that copying a page costs a microsecond and an empty one wastes little.
const pageRows = 128

type taskRow struct {
	idHi, idLo       uint64
	slot             uint64
	version          uint64
	created, updated int64
	started          int64
	service, node    uint32 // numbers; node 0: none
	revision         uint32
	generation       uint32
	older            Row    // in its slot
	onNode           uint32 // where it stands in its node's list
	side, sideLen    uint32 // in the page's arena
	desired          uint32
	state            uint16
	idTop            uint8
}

func (r *taskRow) id() api.ID { return api.ID{Top: r.idTop, Hi: r.idHi, Lo: r.idLo} }

func (r *taskRow) live() bool {
	s := api.TaskState(r.state)
	return r.node != 0 && s >= api.TaskAssigned && !s.Terminal()
}

type taskPage struct {
	arena   []byte
	garbage int
	epoch   uint64 // of the table when the page was made; older than the table's: a snapshot may be reading it
	used    [pageRows / 64]uint64
	n       int
	rows    [pageRows]taskRow
}

// Table holds all tasks. It is not safe for concurrent writing; reading changes nothing.
type Table struct {
	pages []*taskPage
	epoch uint64
	room  []uint64 // one bit per page: has a free row
	low   int      // no room in words before this one
	count int

	index taskIndex
	lists taskLists
	forms *formTable

	undo    []rowUndo
	gone    []Row    // removed by the transaction under way
	compact []uint32 // pages with much garbage
	scratch []byte   // a side being encoded
}

// rowUndo takes back what was done to one row.
type rowUndo struct {
	id  Row
	op  uint8
	old taskRow
}

const (
	rowCreated uint8 = iota
	rowChanged
	rowRemoved
)

// New returns an empty table.
func New() *Table {
	return &Table{lists: newTaskLists(), forms: newFormTable()}
}

func (t *Table) row(id Row) *taskRow {
	return &t.pages[(id-1)/pageRows].rows[(id-1)%pageRows]
}

func (t *Table) sideOf(id Row) []byte {
	p := t.pages[(id-1)/pageRows]
	r := &p.rows[(id-1)%pageRows]
	return p.arena[r.side : r.side+r.sideLen]
}

// page is a page to write to.
func (t *Table) page(n uint32) *taskPage {
	p := t.pages[n]
	if p.epoch != t.epoch {
		c := *p // its arena is shared: what is behind its end is only ours
		c.epoch = t.epoch
		p = &c
		t.pages[n] = p
	}
	return p
}

// Find returns the row of a task, 0 if there is none.
func (t *Table) Find(id api.ID) Row { return t.index.find(t, id) }

// Lookup is Find for an id in text form.
func (t *Table) Lookup(id string) Row {
	v, ok := api.ParseID(id)
	if !ok {
		return 0
	}
	return t.Find(v)
}

// mut is a row to change, except what names and places it in lists. Its former state comes back if the transaction is refused.
func (t *Table) mut(id Row) *taskRow {
	p := t.page(uint32(id-1) / pageRows)
	r := &p.rows[(id-1)%pageRows]
	t.undo = append(t.undo, rowUndo{id: id, op: rowChanged, old: *r})
	return r
}

// create stores a new task, whose node, if it has one, is set afterwards with place.
func (t *Table) create(r taskRow, service string, node uint32) Row {
	r.service = numberOf(&t.lists.services, service)
	id := t.freeRow()
	p := t.page(uint32(id-1) / pageRows)
	r.older, r.onNode, r.node = 0, 0, node
	p.rows[(id-1)%pageRows] = r
	t.link(id)
	t.undo = append(t.undo, rowUndo{id: id, op: rowCreated})
	return id
}

// place gives a task its node. The row was taken with mut.
func (t *Table) place(id Row, node uint32) {
	r := t.row(id)
	if r.node == node {
		return
	}
	r.node = node
	r.onNode = t.lists.addToNode(node, id)
}

// Remove takes a task out of everything; its row is free once the transaction is done.
func (t *Table) Remove(id Row) {
	t.undo = append(t.undo, rowUndo{id: id, op: rowRemoved})
	t.unlink(id)
	t.gone = append(t.gone, id)
}

func (t *Table) link(id Row) {
	r := t.row(id)
	t.index.add(t, r.id(), id)
	t.lists.addToSlot(t, id)
	if r.node != 0 {
		r.onNode = t.lists.addToNode(r.node, id)
	}
	t.count++
}

func (t *Table) unlink(id Row) {
	p := t.page(uint32(id-1) / pageRows)
	r := &p.rows[(id-1)%pageRows]
	t.index.del(t, r.id(), id)
	t.lists.delFromSlot(t, id)
	if r.node != 0 {
		t.delFromNode(r)
	}
	t.count--
}

// delFromNode fills the gap in the node's list with its last task.
func (t *Table) delFromNode(r *taskRow) {
	if moved := t.lists.delFromNode(r.node, r.onNode); moved != 0 {
		p := t.page(uint32(moved-1) / pageRows)
		p.rows[(moved-1)%pageRows].onNode = r.onNode
	}
}

// freeRow takes the lowest free row, so that pages at the end become empty.
func (t *Table) freeRow() Row {
	for ; t.low < len(t.room); t.low++ {
		w, word := t.low, t.room[t.low]
		if word == 0 {
			continue
		}
		n := w*64 + bits.TrailingZeros64(word)
		if t.pages[n] == nil {
			t.pages[n] = &taskPage{epoch: t.epoch}
		}
		p := t.page(uint32(n))
		for i, used := range p.used {
			if free := ^used; free != 0 {
				k := i*64 + bits.TrailingZeros64(free)
				p.used[i] |= free & -free
				if p.n++; p.n == pageRows {
					t.room[w] &^= 1 << (n % 64)
				}
				return Row(n*pageRows + k + 1)
			}
		}
	}
	n := len(t.pages)
	t.pages = append(t.pages, nil)
	if n/64 == len(t.room) {
		t.room = append(t.room, 0)
	}
	t.room[n/64] |= 1 << (n % 64)
	t.low = min(t.low, n/64)
	return t.freeRow()
}

func (t *Table) giveRow(id Row) {
	n, k := uint32(id-1)/pageRows, (id-1)%pageRows
	p := t.page(n)
	p.used[k/64] &^= 1 << (k % 64)
	p.garbage += int(p.rows[k].sideLen)
	p.rows[k] = taskRow{}
	t.room[n/64] |= 1 << (n % 64)
	t.low = min(t.low, int(n/64))
	if p.n--; p.n == 0 {
		t.pages[n] = nil
	}
}

// setSide replaces what is kept aside of a row that was taken with mut or made just now.
func (t *Table) setSide(id Row, b []byte) {
	n := uint32(id-1) / pageRows
	p := t.page(n)
	r := &p.rows[(id-1)%pageRows]
	p.garbage += int(r.sideLen)
	if len(b) == 0 {
		r.side, r.sideLen = 0, 0
		return
	}
	if need := len(p.arena) + len(b); need > cap(p.arena) {
		p.arena = append(make([]byte, 0, need+need/8+64), p.arena...)
	}
	r.side, r.sideLen = uint32(len(p.arena)), uint32(len(b))
	p.arena = append(p.arena, b...)
	if p.garbage > 512 && p.garbage > len(p.arena)/4 && !slices.Contains(t.compact[max(0, len(t.compact)-8):], n) {
		t.compact = append(t.compact, n)
	}
}

// Rollback takes back everything since the last Commit.
func (t *Table) Rollback() {
	t.gone = t.gone[:0]
	for i := len(t.undo) - 1; i >= 0; i-- {
		u := &t.undo[i]
		switch u.op {
		case rowCreated:
			t.unlink(u.id)
			t.giveRow(u.id)
		case rowRemoved:
			t.link(u.id)
		case rowChanged:
			p := t.page(uint32(u.id-1) / pageRows)
			r := &p.rows[(u.id-1)%pageRows]
			if r.node != u.old.node {
				t.delFromNode(r)
			}
			at, older := r.onNode, r.older // lists may have moved it meanwhile
			p.garbage += int(r.sideLen) - int(u.old.sideLen)
			*r = u.old
			r.older = older
			if r.node != 0 {
				r.onNode = at
			}
		}
	}
	t.undo = t.undo[:0]
	t.lists.settle()
}

// Commit ends a transaction: nothing is taken back any more.
func (t *Table) Commit() {
	t.undo = t.undo[:0]
	for _, id := range t.gone {
		t.giveRow(id)
	}
	t.gone = t.gone[:0]
	for _, n := range t.compact {
		t.tidy(n)
	}
	t.compact = t.compact[:0]
	t.lists.settle()
	if t.forms.full() {
		t.sweepForms()
	}
}

// tidy writes a page's arena anew, without what no row refers to.
func (t *Table) tidy(n uint32) {
	if t.pages[n] == nil {
		return
	}
	p := t.page(n)
	size := 0
	for i := range p.rows {
		size += int(p.rows[i].sideLen)
	}
	arena := make([]byte, 0, size+size/8+64)
	for i := range p.rows {
		if r := &p.rows[i]; r.sideLen > 0 {
			b := p.arena[r.side : r.side+r.sideLen]
			r.side = uint32(len(arena))
			arena = append(arena, b...)
		}
	}
	p.arena, p.garbage = arena, 0
}

// each calls f for every row, in no useful order.
func (t *Table) each(f func(id Row, p *taskPage, r *taskRow)) {
	for n, p := range t.pages {
		if p == nil {
			continue
		}
		for w, word := range p.used {
			for ; word != 0; word &= word - 1 {
				k := w*64 + bits.TrailingZeros64(word)
				f(Row(n*pageRows+k+1), p, &p.rows[k])
			}
		}
	}
}
