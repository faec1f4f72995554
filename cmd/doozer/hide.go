package main

import (
	"io"
	"regexp"
	"sync"
)

// secretInWord matches the secret of a URI, or the random part of a token. The groups have what comes before.
var secretInWord = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(\bsk=)[^\s'&]+|(-)[A-Z2-7]{26}\b`)
})

// A secretHider is for the errors that repeat a command line, which may have a URI in the wrong place.
type secretHider struct{ io.Writer }

func (h secretHider) Write(message []byte) (int, error) {
	_, err := h.Writer.Write(secretInWord().ReplaceAll(message, []byte("${1}${2}SECRET")))
	return len(message), err
}
