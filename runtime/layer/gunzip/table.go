package gunzip

import "math/bits"

const (
	maxCodeBits = 15
	// How many bits the first lookup in each table takes.
	literalBits, distanceBits, lengthBits = 11, 9, 7
)

// entry is what a Huffman code stands for: in bits 0-5 the length of the code with its extra bits, in 8-13 that without them, in 16-31 a
// value, and flags between. Without a flag the value is the base of a match's length or distance.
type entry uint32

const (
	isLiteral entry = 1 << 6
	isLink    entry = 1 << 7 // the value is where a second table begins, for the remaining bits of a long code
	isEnd     entry = 1 << 14
	isInvalid entry = 1 << 15
)

func (e entry) width() uint { return uint(e & 63) }
func (e entry) value() int  { return int(e >> 16) }

// number adds the extra bits to the value; input begins with the code.
func (e entry) number(input uint64) int {
	return e.value() + int(input&(1<<e.width()-1)>>(e>>8&63))
}

func literalEntry(symbol int) entry {
	switch n := symbol - 257; {
	case symbol < 256:
		return entry(symbol<<16) | isLiteral
	case symbol == 256:
		return isEnd
	case n < 8:
		return entry((n + 3) << 16)
	case n < 28:
		extra := n/4 - 1
		return entry(((4+n%4)<<extra+3)<<16 | extra)
	case n == 28:
		return 258 << 16
	}
	return isInvalid
}

func distanceEntry(symbol int) entry {
	switch {
	case symbol < 4:
		return entry((symbol + 1) << 16)
	case symbol < 30:
		extra := symbol/2 - 1
		return entry(((2+symbol%2)<<extra+1)<<16 | extra)
	}
	return isInvalid
}

// table finds an entry by the next bits of the input. Each second table serves two codes or more, so 2048 + 144 × 16 entries are enough;
// a power of two lets a mask replace the check of an index.
type table [8192]entry

// follow looks up a code that is longer than root bits.
func (t *table) follow(link entry, input uint64, root uint) entry {
	return t[(link.value()+int(input&(1<<maxCodeBits-1)>>root))&(len(t)-1)]
}

// build fills the table from the length of each symbol's code, and reports whether these make a code.
func (t *table) build(lengths []byte, root int, meaning func(symbol int) entry) bool {
	var count, next [maxCodeBits + 1]int
	for _, n := range lengths {
		count[n]++
	}
	used := 0
	for n := 1; n <= maxCodeBits; n++ {
		next[n] = 2 * used
		used = next[n] + count[n]
	}
	// As in zlib, only a code without symbols, or with a single one of one bit, may be incomplete.
	if symbols := len(lengths) - count[0]; used != 1<<maxCodeBits && (symbols > 1 || symbols != count[1]) {
		return false
	}
	free := 1 << root
	for i := range t[:free] {
		t[i] = isInvalid
	}
	for symbol, length := range lengths {
		n := int(length)
		if n == 0 {
			continue
		}
		code := int(bits.Reverse16(uint16(next[n])) >> (16 - n))
		next[n]++
		e, part := meaning(symbol)+entry(n<<8|n), t[:1<<root]
		if n > root {
			link, size := &t[code&(1<<root-1)], 1<<(maxCodeBits-root)
			if *link&isLink == 0 {
				*link = entry(free<<16) | isLink
				free += size
			}
			part, code, n = t[link.value():][:size], code>>root, n-root
		}
		for stride := 1 << n; code < len(part); code += stride {
			part[code] = e
		}
	}
	return true
}
