package jsoninput

import "fmt"

// MaxDepth limits the nesting of a request. encoding/json accepts 10,000 levels, which take 2 MiB of stack for 20 kB of text.
// A goroutine keeps its stack while the request waits.
const MaxDepth = 100

var errTooDeep = fmt.Errorf("it is nested more than %d deep", MaxDepth)

// CheckDepth refuses a text with more than MaxDepth levels. Other mistakes are left to the decoder.
func CheckDepth(text []byte) error {
	depth, inString := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == '[', c == '{':
			depth++
		case c == ']', c == '}':
			depth--
		}
		if depth > MaxDepth {
			return errTooDeep
		}
	}
	return nil
}
