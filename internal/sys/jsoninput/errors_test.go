package jsoninput

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

func TestErrorsNameNoTypeOfGo(t *testing.T) {
	type Embedded struct {
		Rev int64 `json:"rev"`
	}
	var into struct {
		Embedded
		Paths []string `json:"paths"`
		Body  []byte   `json:"body"`
	}
	long := strings.Repeat("9", 1000)
	for text, want := range map[string]string{
		`{"rev":1}`:            `<nil>`,
		`[]`:                   `a list is in the wrong place`,
		`{"rev":"1"}`:          `the field "rev" cannot have a string`,
		`{"rev":1.5}`:          `the field "rev" cannot have the number 1.5`,
		`{"rev":` + long + `}`: `the field "rev" cannot have the number ` + long[:maxQuoted],
		`{"paths":["a",true]}`: `the field "paths" cannot have true or false`,
		`{"body":"a b"}`:       `a field that needs base64 has other text`,
	} {
		assert.Equal(t, want, fmt.Sprint(Reword(json.Unmarshal([]byte(text), &into))))
	}
	assert.T(t, Reword(io.EOF) == io.EOF)
}
