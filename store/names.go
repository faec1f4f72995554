package store

import (
	"encoding/binary"
	"strings"
)

// names is an immutable list of names in one allocation. A search touches few cache lines, and the garbage
// collector finds no pointers. The names of a leaf mostly begin alike, and each insertion copies them, so that prefix is
// stored once.
//
// It consists of words of 4 bytes and then the text: the prefix, and the rest of each name. Word 0 is the number of names.
// Word i+1 is the start of the rest of name i, counted from 0, and so the end of what comes before.
type names []byte

const wordSize = 4

// packNames packs a list of names.
func packNames(list ...string) names {
	prefix, size := "", 0
	for i, name := range list {
		if size += len(name); i == 0 {
			prefix = name
		}
		prefix = prefix[:commonPrefix(prefix, name)]
	}
	k := makeNames(len(list), size-(len(list)-1)*len(prefix))
	size = copy(k.text(), prefix)
	k.setStart(0, size)
	for i, name := range list {
		size += copy(k.text()[size:], name[len(prefix):])
		k.setStart(i+1, size)
	}
	return k
}

// commonPrefix returns its length.
func commonPrefix(a, b string) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// makeNames returns a list with room for n names and a text of size bytes.
func makeNames(n, size int) names {
	k := make(names, wordSize*(n+2)+size)
	binary.LittleEndian.PutUint32(k, uint32(n))
	return k
}

func (k names) len() int { return int(binary.LittleEndian.Uint32(k)) }

func (k names) text() []byte { return k[wordSize*(k.len()+2):] }

// start returns the start of the rest of name i in the text. For i = len it returns the end of the text.
func (k names) start(i int) int { return int(binary.LittleEndian.Uint32(k[wordSize*(i+1):])) }

func (k names) setStart(i, start int) {
	binary.LittleEndian.PutUint32(k[wordSize*(i+1):], uint32(start))
}

func (k names) prefix() []byte { return k.text()[:k.start(0)] }

// rest returns name i without the prefix.
func (k names) rest(i int) []byte { return k.text()[k.start(i):k.start(i+1)] }

// at returns name i.
func (k names) at(i int) string { return string(k.prefix()) + string(k.rest(i)) }

// appendTo appends name i to b.
func (k names) appendTo(b []byte, i int) []byte {
	return append(append(b, k.prefix()...), k.rest(i)...)
}

// cutPrefix returns name without the prefix, and whether it has that.
func (k names) cutPrefix(name string) (rest string, ok bool) {
	prefix := k.prefix()
	if len(name) < len(prefix) || name[:len(prefix)] != string(prefix) {
		return "", false
	}
	return name[len(prefix):], true
}

// search returns the index of name in sorted names, or where to insert it.
func (k names) search(name string) (i int, found bool) {
	rest, hasPrefix := k.cutPrefix(name)
	switch {
	case hasPrefix:
	case name < string(k.prefix()):
		return 0, false
	default:
		return k.len(), false
	}
	text := k.text()
	lo, hi := 0, k.len()
	for lo < hi {
		mid := int(uint(lo+hi) / 2)
		at := text[k.start(mid):k.start(mid+1)]
		if string(at) < rest {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo, lo < k.len() && string(k.rest(lo)) == rest
}

// insert returns the names with name inserted before name i.
func (k names) insert(i int, name string) names {
	rest, hasPrefix := k.cutPrefix(name)
	if !hasPrefix {
		return packNames(insertAt(k.unpack(), i, name)...)
	}
	n, start := k.len(), k.start(i)
	c := makeNames(n+1, len(k.text())+len(rest))
	for j := 0; j <= i; j++ {
		c.setStart(j, k.start(j))
	}
	for j := i; j <= n; j++ {
		c.setStart(j+1, k.start(j)+len(rest))
	}
	text := c.text()
	text = text[copy(text, k.text()[:start]):]
	text = text[copy(text, rest):]
	copy(text, k.text()[start:])
	return c
}

// remove returns the names without name i.
func (k names) remove(i int) names {
	n, start, end := k.len(), k.start(i), k.start(i+1)
	c := makeNames(n-1, len(k.text())-(end-start))
	for j := 0; j <= i; j++ {
		c.setStart(j, k.start(j))
	}
	for j := i + 2; j <= n; j++ {
		c.setStart(j-1, k.start(j)-(end-start))
	}
	copy(c.text()[copy(c.text(), k.text()[:start]):], k.text()[end:])
	return c
}

// unpack returns the names as a list. They share one allocation.
func (k names) unpack() []string {
	list, prefix := make([]string, k.len()), len(k.prefix())
	var all strings.Builder
	all.Grow(len(k.text()) + max(len(list)-1, 0)*prefix)
	for i := range list {
		begin := all.Len()
		all.Write(k.prefix())
		all.Write(k.rest(i))
		list[i] = all.String()[begin:]
	}
	return list
}
