package web

import (
	"bytes"
	"net/http"
	"reflect"
	"unicode/utf8"

	"github.com/ha/doozerd/internal/memory"
)

// This file reserves the memory for making and encoding answers. TestMemoryOfEachRoute checks the estimates.

const (
	// maxAnswerMemory limits the reservations of all requests, even if the node's share is larger.
	maxAnswerMemory = 256 << 20

	// minReservation is the memory from which on a request waits for others. An ordinary page needs less.
	minReservation = 1 << 20

	// How often an answer is in memory while its buffers grow. A page also has each name in a link and as text.
	jsonCopies = 5
	pageCopies = 12

	longestEscape = len(`\u0000`)
)

// reserve waits until a request may take so many bytes, and fails only if the request has ended. The caller must
// release the pass before it reserves again, or two requests could wait for each other.
func (v *View) reserve(r *http.Request, size int) (*memory.Pass, error) {
	if size < minReservation {
		return nil, nil
	}
	pass, err := v.answers.Enter(r.Context(), int64(size))
	pass.OnStall(memory.StallTimeout, memory.Evictor(r.Context()))
	return pass, err
}

// keepForReader reduces a reservation to the bytes that stay in memory until the client has read them. So a slow reader
// of an ordinary answer delays nobody.
func keepForReader(r *http.Request, pass *memory.Pass, size int) {
	if size < minReservation {
		pass.Release()
		return
	}
	pass.Keep(int64(size))
	pass.OnStall(memory.StallTimeout, memory.Evictor(r.Context()))
}

// withMemory calls work once its memory is reserved. If the request ends first, it responds and returns false.
func (v *View) withMemory(w http.ResponseWriter, r *http.Request, size int, work func(*memory.Pass)) bool {
	pass, err := v.reserve(r, size)
	if err != nil {
		http.Error(w, "the request was cancelled", http.StatusServiceUnavailable)
		return false
	}
	defer pass.Release()
	work(pass)
	return true
}

// previewMemory is for making and encoding the preview of a value, which has the text with and without its secrets.
func previewMemory(value []byte, maxText int) int {
	return 2 * min(len(value), maxText) * longestEscape * jsonCopies
}

// diffMemory is for making and encoding the diff of two values.
func diffMemory(before, after []byte) (size int) {
	const (
		perByte = 16 // dots can be five times as long as the secrets
		perLine = 256
	)
	for _, value := range [][]byte{before, after} {
		lines := min(bytes.Count(value, []byte("\n")), maxComparedLines)
		size += perByte*len(value) + perLine*lines + previewMemory(value, maxDiffBytes)
	}
	return size
}

// jsonSize returns about the size of an answer as JSON, without encoding it.
func jsonSize(answer any) int { return jsonSizeOf(reflect.ValueOf(answer)) }

func jsonSizeOf(v reflect.Value) int {
	if !v.IsValid() || v.IsZero() {
		return 0
	}
	size := 16 // a name, and a number or punctuation
	switch v.Kind() {
	case reflect.String:
		size += escapedSize(v.String())
	case reflect.Pointer, reflect.Interface:
		return jsonSizeOf(v.Elem())
	case reflect.Slice, reflect.Map:
		for _, element := range v.Seq2() {
			size += jsonSizeOf(element)
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() || field.Anonymous {
				size += jsonSizeOf(value)
			}
		}
	}
	return size
}

func escapedSize(text string) (size int) {
	for _, c := range text {
		switch {
		case c == '"', c == '\\', c == '\n':
			size += 2
		case c < ' ', c == '<', c == '>', c == '&', c == '\u2028', c == '\u2029', c == utf8.RuneError:
			size += longestEscape
		default:
			size += utf8.RuneLen(c)
		}
	}
	return size
}
