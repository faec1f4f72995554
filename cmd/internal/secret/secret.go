// Package secret finds mistakes in secrets that people have copied from files.
package secret

import "strings"

// Mistake says what is probably no part of the secret, "" if nothing is. The text follows a subject: "ends with a line feed".
func Mistake(secret string) string {
	if secret == "" {
		return ""
	}
	first, last := secret[0], secret[len(secret)-1]
	switch {
	case strings.HasSuffix(secret, "\r\n"), last == '\r':
		return "ends with a carriage return, as lines of Windows do"
	case last == '\n':
		return "ends with a line feed"
	case len(secret) > 1 && first == last && (first == '"' || first == '\''):
		return "is in quotes, which are a part of it"
	case first == ' ', last == ' ':
		return "begins or ends with a space"
	}
	return ""
}
