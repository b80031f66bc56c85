package gunzip

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// block reads the header of a block.
func (z *Reader) block() error {
	if z.final {
		return z.trailer()
	}
	z.final, z.step = z.take(1) == 1, (*Reader).inflate
	ok := false
	switch z.take(2) {
	case 0:
		z.alignToByte()
		z.stored, z.step = int(z.take(16)), (*Reader).copyStored
		ok = int(z.take(16)) == z.stored^0xffff
	case 1:
		run := func(length byte, n int) []byte { return bytes.Repeat([]byte{length}, n) }
		ok = z.fixed || z.setCodes(slices.Concat(run(8, 144), run(9, 112), run(7, 24), run(8, 8)), run(5, 32))
		z.fixed = true
	case 2:
		ok, z.fixed = z.readCodes(), false
	}
	if !ok {
		return errCorrupt
	}
	return nil
}

func (z *Reader) setCodes(literals, distances []byte) bool {
	return z.literals.build(literals, literalBits, literalEntry) && z.distances.build(distances, distanceBits, distanceEntry)
}

// readCodes reads the lengths of a block's own codes, which are written in a third code.
func (z *Reader) readCodes() bool {
	const maxLiterals, maxDistances = 286, 30
	literals, distances := int(z.take(5))+257, int(z.take(5))+1
	var third [19]byte
	for _, symbol := range []byte{16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15}[:z.take(4)+4] {
		third[symbol] = byte(z.take(3))
	}
	if literals > maxLiterals || distances > maxDistances || !z.literals.build(third[:], lengthBits, literalEntry) {
		return false
	}
	lengths := make([]byte, 0, maxLiterals+maxDistances)
	for len(lengths) < literals+distances {
		e := z.literals[z.peek()%(1<<lengthBits)]
		z.bit += int(e.width())
		length, times := byte(e.value()), uint32(1)
		switch {
		case e&isInvalid != 0, length == 16 && len(lengths) == 0:
			return false
		case length == 16:
			length, times = lengths[len(lengths)-1], 3+z.take(2)
		case length == 17:
			length, times = 0, 3+z.take(3)
		case length == 18:
			length, times = 0, 11+z.take(7)
		}
		for range times {
			lengths = append(lengths, length)
		}
	}
	return len(lengths) == literals+distances && z.setCodes(lengths[:literals], lengths[literals:])
}

// copyStored goes on with an uncompressed block.
func (z *Reader) copyStored() error {
	n := min(z.stored, max(z.end-z.bit/8, 1)) // at the end of the input: an overrun
	n = copy(z.out[z.written:outSize], z.in[z.bit/8:][:n])
	z.bit, z.written, z.stored = z.bit+8*n, z.written+n, z.stored-n
	if z.stored == 0 {
		z.step = (*Reader).block
	}
	return nil
}

// inflate goes on with a compressed block.
func (z *Reader) inflate() error {
	limit := z.end - 16 // a round of decode loads no byte that is yet to come
	if z.srcErr != nil {
		limit = z.end + 16
	}
	switch last := z.decode(limit); {
	case last&isInvalid != 0:
		return errCorrupt
	case last&isEnd != 0:
		z.step = (*Reader).block
	}
	return nil
}

// decode is the hot loop. It runs until the input is loaded up to limit, the output is full, or it meets an entry with isEnd or
// isInvalid, which it returns. It calls nothing, so its state stays in registers. The masks change no index; they show the compiler that
// none needs a check.
func (z *Reader) decode(limit int) (last entry) {
	const inMask, outMask = inSize - 1, outSize - 1
	// input has the next bits: n from before byte in, and above them some that the next load sets again.
	input, n, in, out := z.peek(), uint(56-z.bit%8), z.bit/8+7, z.written
	e := z.literals[input%(1<<literalBits)]
	for in < limit && out < outSize {
		// All 64 bits are valid after this: 48 for the longest match, and enough to look up the next entry early.
		at := in & inMask
		input |= binary.LittleEndian.Uint64(z.in[at:at+8:at+8]) << (n & 63)
		in += int(n^63) >> 3
		n |= 56
		if e&isLiteral != 0 {
			at := out & outMask
			z.out[at] = byte(e.value())
			input, n, out = input>>e.width(), n-e.width(), out+1
			if e = z.literals[input%(1<<literalBits)]; e&isLiteral == 0 {
				continue
			}
			z.out[at+1] = byte(e.value())
			input, n, out = input>>e.width(), n-e.width(), out+1
			if e = z.literals[input%(1<<literalBits)]; e&isLiteral == 0 {
				continue
			}
			z.out[at+2] = byte(e.value())
			input, n, out = input>>e.width(), n-e.width(), out+1
			e = z.literals[input%(1<<literalBits)]
			continue
		}
		if e&(isLink|isEnd|isInvalid) != 0 {
			if e&isLink != 0 {
				e = z.literals.follow(e, input, literalBits)
				continue
			}
			n, last = n-e.width(), e
			break
		}
		length := e.number(input)
		input, n = input>>e.width(), n-e.width()
		if e = z.distances[input%(1<<distanceBits)]; e&isLink != 0 {
			e = z.distances.follow(e, input, distanceBits)
		}
		from := out - e.number(input)
		input, n = input>>e.width(), n-e.width()
		if e&isInvalid != 0 || from < z.first {
			last = isInvalid
			break
		}
		e = z.literals[input%(1<<literalBits)]
		to := out
		out += length
		// Whole words may reach beyond the match, where later output replaces them.
		switch {
		case to-from >= 16 && out <= outSize:
			for {
				f, t := from&outMask, to&outMask
				word := [16]byte(z.out[f : f+16 : f+16])
				*(*[16]byte)(z.out[t : t+16 : t+16]) = word
				if from, to = from+16, to+16; to >= out {
					break
				}
			}
		case to-from == 1:
			for word := uint64(z.out[from]) * 0x0101010101010101; to < out; to += 8 {
				binary.LittleEndian.PutUint64(z.out[to:to+8:to+8], word)
			}
		default:
			for ; to < out; from, to = from+1, to+1 {
				z.out[to] = z.out[from]
			}
		}
	}
	z.bit, z.written = 8*in-int(n), out
	return last
}
